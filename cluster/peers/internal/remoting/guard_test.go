package remoting

import (
	"testing"

	"google.golang.org/grpc/metadata"
)

func TestStreamWithoutAVersionHeaderHasVersionTwo(t *testing.T) {
	for header, want := range map[string]uint64{"": 2, "2": 2, "3": 3, "4": 4, "x": 0} {
		ctx := t.Context()
		if header != "" {
			ctx = metadata.NewIncomingContext(ctx, metadata.Pairs(versionHeader, header))
		}
		if _, got := readHeaders(ctx); got != want {
			t.Errorf("header %q gives version %d, want %d", header, got, want)
		}
	}
}
