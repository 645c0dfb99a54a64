package user_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	. "rollcall/actors/actortest"
	"rollcall/actors/write"
	"rollcall/cluster/topology"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/test/testkit"
)

// colleagues returns users on all nodes. Each has a note of their own, and every tenth has blocked Bob.
func colleagues(at *PeerNode, count int) (users []presence.UserID) {
	for i := range count {
		u := UserAt(Home, fmt.Sprint("colleague", i))
		at.MustPublish(u, Note(fmt.Sprint("line\n", i)))
		if i%10 == 0 {
			at.MustPublish(u, Block(Bob, true))
		}
		users = append(users, u)
	}
	return users
}

// readEach returns what Bob gets if he reads one user after another.
func readEach(at *PeerNode, users []presence.UserID) (all []write.Snapshot) {
	for _, u := range users {
		all = append(all, at.MustRead(Bob, u))
	}
	return all
}

func wantRead(t *testing.T, at *PeerNode, users []presence.UserID, want []write.Snapshot) {
	t.Helper()
	got, err := at.ReadMany(t.Context(), Bob, users)
	testkit.Must(t, err)
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("user %d is %+v, want %+v", i, got[i], want[i])
		}
	}
}

func TestAReadOfManyEqualsSingleReads(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		at := n.Start(3)[0]
		users := colleagues(at, 60)
		users = append(users, Bob, users[1], UserAt(Home, "never seen"), UserAt(TenantN(9), "stranger"))
		want := readEach(at, users)
		if want[0].State.Note.Content != "" || want[1].State.Note.Content != "line\n1" {
			t.Fatalf("Bob reads %+v", want[:2])
		}
		batches, _ := n.CountSent("Reads")
		wantRead(t, at, users, want)
		if got := batches.Load(); got != 2 {
			t.Errorf("%d messages for two other nodes", got)
		}
		single, _ := n.CountSent("Read")
		wantRead(t, at, users, want)
		Wait(5 * time.Minute) // the users leave the memory
		wantRead(t, at, users, want)
		wantRead(t, at, slices.Repeat(users, 20), slices.Repeat(want, 20))
		if got := single.Load(); got != 0 {
			t.Errorf("%d users were asked one by one", got)
		}
	})
}

func TestAReadOfManySendsAnOlderMemberNoBatch(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		at := n.Add("n1", 1, nil)
		n.Add("n2", 1, nil).Self.Protocol = topology.ReadsProtocol - 1
		n.Members("n1", "n2")
		n.Settle()
		users := colleagues(at, 20)
		want := readEach(at, users)
		batches, _ := n.CountSent("Reads")
		wantRead(t, at, users, want)
		if got := batches.Load(); got != 0 {
			t.Errorf("it got %d", got)
		}
	})
}

func TestAReadOfManyGoesToTheReplicasOfASilentOwner(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		users := colleagues(nodes[0], 30)
		want := readEach(nodes[0], users)
		Wait(time.Second)
		n.KillNode("n3")
		time.AfterFunc(100*time.Millisecond, func() {
			nodes[0].Cluster().Suspect("n3", true)
			nodes[1].Cluster().Suspect("n3", true)
		})
		wantRead(t, nodes[0], users, want) // begins before the suspicion
		wantRead(t, nodes[0], users, want)
	})
}

func TestUsersWhoseOwnerDoesNotAnswerAreUnknown(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		nodes := n.Start(3)
		users := colleagues(nodes[0], 30)
		want := readEach(nodes[0], users)
		var unanswered []presence.UserID
		for i, u := range users {
			if nodes[2].Owns(u) {
				want[i] = write.Snapshot{User: u}
				unanswered = append(unanswered, u)
			}
		}
		n.Losing(func(_, to string, e *messages.Envelope) bool {
			return to == "n3" && slices.ContainsFunc(e.Routed, func(r *messages.Routed) bool { return strings.Contains(r.Type, ".Read") })
		})
		wantRead(t, nodes[0], users, want)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := nodes[0].ReadMany(ctx, Bob, unanswered); !errors.Is(err, messages.ErrTimeout) {
			t.Errorf("a read that nobody answers ends with %v", err)
		}
	})
}

func TestAReadOfManyFollowsUsersWhoMove(t *testing.T) {
	InNetwork(t, func(t *testing.T, n *Network) {
		at := n.Start(3)[0]
		users := colleagues(at, 60)
		want := readEach(at, users)
		n.DelayAll(2 * time.Millisecond)
		n.Add("n4", 1, nil)
		n.Members("n1", "n2-", "n3", "n4")
		for range 50 {
			wantRead(t, at, users, want)
		}
		n.Settle()
		wantRead(t, at, users, want)
	})
}
