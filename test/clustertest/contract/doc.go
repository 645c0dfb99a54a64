// Package contract tests that the API description which a node serves is true and complete.
//
// Requests, answers, frames and events of real nodes are validated against the description. Its
// routes, parameters, fields and values are compared with the gateway's source.
// The package has only tests, so the validator is never part of a node.
package contract
