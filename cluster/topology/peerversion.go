package topology

// This file has the versions of the protocol between nodes.
//
// A node announces [CurrentProtocol] by gossip. Before it uses a feature that the previous release lacks, it compares the members'
// versions with the feature's constant. A feature that is added after a release needs a version above that release's.

const (
	// CurrentProtocol is the version that this node speaks.
	CurrentProtocol = 12
	// OldestProtocol is the lowest version that this node reads, that of release 1.1.0. Earlier releases cannot be members.
	OldestProtocol = 11
)

// Added in release 2.0.0.
const (
	RestrictionsProtocol  = 12 // the rows that keep a restriction in force until a request lifts it
	ChangeNoticesProtocol = 12 // the message AccountChanged
	TenuresProtocol       = 12 // the rows that lead a reused name to its new holder
	ReadsProtocol         = 12 // the message Reads
	BackgroundProtocol    = 12 // the policy's setting background
	QuietProtocol         = 12 // the longer wait for a quiet device of a lost gateway
	NoteDataProtocol      = 12 // an app's data on a note
)
