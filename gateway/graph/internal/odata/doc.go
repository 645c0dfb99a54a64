// Package odata parses the parts of OData's URL syntax that Microsoft Graph's presence API uses:
// string literals, keys in paths, query options and filters on ids.
//
// It owns the syntax only. It never decides what an id names or which options a route supports,
// keeps no state and does no I/O. The texts of its errors are meant for the client.
package odata
