// Command node is the Rollcall server, together with the command-line tools for using and operating it.
//
//	node                 serve, in development mode on 127.0.0.1:8080
//	node serve --issuer https://... --audience ... --listen 0.0.0.0:8443 ...
//	node token --server http://127.0.0.1:8080 --user alice
//	node publish --user alice --availability Busy --note "back at 3"
//	node watch --user bob alice carol
//	node certs, node members, node shards, node drain: a cluster's secrets, its state, and leaving it
//
// Each file holds a command or a group of related ones, with its flags and output. Package serve implements the server,
// internal/adminapi calls the admin API, and cmd/internal/display formats the output.
package main
