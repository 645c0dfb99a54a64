// Package gateway is the parent of the packages that speak to clients:
//
//	native    the WebSocket, event stream and HTTP API
//	graph     the presence API of Microsoft Graph
//	webhooks  notifications to subscribers
//	front     authentication, limits and errors, shared by the protocols
//	auth      token verification
//
// The package has no logic of its own. Its names stand for the node (internal/node) and the reports of the admin API
// (internal/admin). They keep working for programs that use them, and none is added.
package gateway

import (
	"context"
	"net"

	"rollcall/cluster/topology"
	"rollcall/internal/admin"
	"rollcall/internal/node"
)

// A node and its configuration. Package internal/node documents them.
//
// Deprecated: Run the program rollcall. Tests can use package gatewaytest.
type (
	Build         = node.Build
	ClusterConfig = node.ClusterConfig
	Config        = node.Config
	Membership    = node.Membership
	Node          = node.Node
	ServerConfig  = node.ServerConfig
)

// The JSON answers of the admin API. Package internal/admin documents them.
//
// Deprecated: Decode the JSON of the admin API into types of your own.
type (
	ChangeReport      = admin.ChangeReport
	CheckLine         = admin.CheckLine
	ClusterReport     = admin.ClusterReport
	ConnectionReport  = admin.ConnectionReport
	ConnectionsReport = admin.ConnectionsReport
	CopyReport        = admin.CopyReport
	DeliveryReport    = admin.DeliveryReport
	DeviceDelivery    = admin.DeviceDelivery
	DeviceName        = admin.DeviceName
	DeviceReport      = admin.DeviceReport
	DevicesReport     = admin.DevicesReport
	Diagnosis         = admin.Diagnosis
	DiagnosisReport   = admin.DiagnosisReport
	DigestReport      = admin.DigestReport
	DrainStatus       = admin.DrainStatus
	EraseReport       = admin.EraseReport
	ForgetReport      = admin.ForgetReport
	GossipReport      = admin.GossipReport
	InterestReport    = admin.InterestReport
	MemberReport      = admin.MemberReport
	MissingNode       = admin.MissingNode
	MoveReport        = admin.MoveReport
	ProgressReport    = admin.ProgressReport
	ReloadReport      = admin.ReloadReport
	RevocationReport  = admin.RevocationReport
	RevocationsReport = admin.RevocationsReport
	RevokeReport      = admin.RevokeReport
	SettingReport     = admin.SettingReport
	ShardDigest       = admin.ShardDigest
	ShardReport       = admin.ShardReport
	TopReport         = admin.TopReport
	UserReport        = admin.UserReport
	WatchReport       = admin.WatchReport
)

// Audience is the audience of development tokens.
//
// Deprecated: Run the program rollcall. Tests can use package gatewaytest.
const Audience = node.Audience

// ErrDrain is returned by Node.Drain if the drain's deadline passed before everything had moved.
//
// Deprecated: Run the program rollcall. Tests can use package gatewaytest.
var ErrDrain = node.ErrDrain

// Start opens the store and starts a node, which takes ownership of the listeners.
//
// Deprecated: Run the program rollcall. Tests can use package gatewaytest.
func Start(ctx context.Context, c Config) (*Node, error) { return node.Start(ctx, c) }

// Listen opens a TCP listener whose connections are closed when the peer's machine stops responding.
//
// Deprecated: Run the program rollcall. Tests can use package gatewaytest.
func Listen(address string) (net.Listener, error) { return node.Listen(address) }

// MetFile returns the path of the file in the data directory dir that lists the other members.
//
// Deprecated: Run the program rollcall. Tests can use package gatewaytest.
func MetFile(dir string) string { return node.MetFile(dir) }

// SocketsFor returns how many sockets a new node accepts under the given limit of open files.
//
// Deprecated: Run the program rollcall. Tests can use package gatewaytest.
func SocketsFor(limit int) int { return node.SocketsFor(limit) }

// FilesFor returns the limit of open files that the given numbers of sockets and store tables need.
//
// Deprecated: Run the program rollcall. Tests can use package gatewaytest.
func FilesFor(sockets, tables int) int { return node.FilesFor(sockets, tables) }

// ParseRoles parses a non-empty list of role names.
//
// Deprecated: Use the function of this name in package topology.
func ParseRoles(names []string) (all topology.Role, err error) { return topology.ParseRoles(names) }

// RoleNames returns the names of the roles in set, in the form that ParseRoles accepts.
//
// Deprecated: Use the function of this name in package topology.
func RoleNames(set topology.Role) []string { return topology.RoleNames(set) }
