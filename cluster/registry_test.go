package cluster

import (
	"log/slog"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
)

func TestShrunkRegistryKeepsProtoactorsOwnProcesses(t *testing.T) {
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	shrinkRegistry(system)
	for _, id := range []string{"deadletter", "eventstream"} {
		if _, found := system.ProcessRegistry.GetLocal(id); !found {
			t.Errorf("%s is lost", id)
		}
	}
	if n := len(system.ProcessRegistry.LocalPIDs.LocalPIDs); n != registryBuckets {
		t.Errorf("the registry has %d buckets", n)
	}
}
