package protocol

// Member names one process of a node. A restarted node is another member: it
// may have lost its disk.
type Member string

// User names a user. The machine does not look inside.
type User string

// Message is what machines say to each other. Fields of type any are the
// runtime's own: the machine passes them on.
type Message interface{ message() }

type (
	// Delta is a commit on its way to another holder. Ack answers it.
	Delta struct {
		ID    uint64 // of the sender
		Shard uint16
		User  User
		Data  any
	}
	// Ack says that a delta is on the disk, or was refused.
	Ack struct {
		ID uint64
		OK bool
	}
	// Fetch asks for all of a user. Copy answers it.
	Fetch struct {
		ID    uint64
		Shard uint16
		User  User
	}
	// Copy is all that a member has of a user; OK is false if it could not read it.
	Copy struct {
		ID   uint64
		Data any
		OK   bool
	}
	// Roots are the digests of shards at the sender. Differs answers them.
	Roots struct {
		Round  uint64 // of the sender; the answer repeats it
		View   uint64 // of the sender: a greater one each time that it enters a view
		Table  uint64
		Shards []uint16
		Roots  []uint64
	}
	// Differs lists the shards of which the sender has something, and something
	// else than was said in Roots. Of those in Unknown it does not know its digest
	// yet. If Table is another than in Roots, it says nothing more than that. Mark
	// is the sender's Digests.Mark, read before the digests.
	Differs struct {
		Round   uint64
		View    uint64
		Table   uint64
		Mark    uint64
		Shards  []uint16
		Roots   []uint64
		Unknown []uint16
	}
	// Pull asks for what the receiver has of a shard and the sender has not. Page
	// answers it.
	Pull struct {
		ID    uint64
		Table uint64
		Shard uint16
		Have  any // what the sender has: the runtime fills it in
		After any // nil: from the beginning
	}
	// Page is a part of the answer. Root is the digest when it was read.
	Page struct {
		ID    uint64
		Shard uint16
		Root  uint64
		Data  any
		Next  any // where to go on; nil: this was the last
		OK    bool
	}
	// ExtraReplicas are the digests of shards that the sender has and is not to hold.
	// CaughtUp answers it.
	ExtraReplicas struct {
		Round  uint64 // of the sender; the answer repeats it
		Table  uint64
		Shards []uint16
		Roots  []uint64
	}
	// CaughtUp lists the shards of an ExtraReplicas that the sender is to hold, and of
	// which it has on its disk all that there was at the digest said.
	CaughtUp struct {
		Round  uint64
		Table  uint64
		Shards []uint16
	}
	// MaybeStale says that the receiver may have missed something of these shards
	// that the sender has.
	MaybeStale struct{ Shards []uint16 }
)

func (Delta) message()         {}
func (Ack) message()           {}
func (Fetch) message()         {}
func (Copy) message()          {}
func (Roots) message()         {}
func (Differs) message()       {}
func (Pull) message()          {}
func (Page) message()          {}
func (ExtraReplicas) message() {}
func (CaughtUp) message()      {}
func (MaybeStale) message()    {}

// Output is something for the runtime to do. The order of outputs means
// nothing but this: what Write and Merge bring is on the disk before Wrote
// says so.
type Output interface{ output() }

type (
	// Send sends a message. It may be lost.
	Send struct {
		To      Member
		Message Message
	}
	// Write stores a commit of this node. Wrote(ID) answers it.
	Write struct {
		ID   uint64
		User User
		Data any
	}
	// Merge merges what another member has into the store: a delta, a copy of a
	// user, or a page. Wrote(ID) answers it.
	Merge struct {
		ID    uint64
		From  Member
		Shard uint16
		Data  any
	}
	// Done ends a Commit or a ReadRepair.
	Done struct {
		ID          uint64
		Err         error // ErrUnconfirmed, ErrTooFew, ErrBusy or nil; always nil for a ReadRepair
		Copies      int   // members that had a commit on their disks when it ended
		Provisional bool  // a ReadRepair: some member was not heard, or what it has could not be stored
		NoAnswer    bool  // a ReadRepair: no member was heard, of those that may know more
		Incomplete  bool  // NoAnswer, and one of them has said nothing of the shard in this view: what all have acknowledged may be missing
	}
	// ServeFetch reads a user and sends Copy to the member that asked.
	ServeFetch struct {
		To   Member
		ID   uint64
		User User
	}
	// ServePull reads a page of a shard and sends Page to the member that asked.
	ServePull struct {
		To   Member
		Pull Pull
	}
	// Complete says that everything a peer had logged up to Mark is in the store,
	// for all shards that this member and the peer both hold.
	Complete struct {
		Peer Member
		Mark uint64
	}
	// Drop removes a shard from the store, if its digest is still this. Wrote(ID)
	// answers it, whether it was removed or not.
	Drop struct {
		ID    uint64
		Shard uint16
		Root  uint64
	}
)

func (Send) output()       {}
func (Write) output()      {}
func (Merge) output()      {}
func (Done) output()       {}
func (ServeFetch) output() {}
func (ServePull) output()  {}
func (Complete) output()   {}
func (Drop) output()       {}
