// Command loadtest loads a node or a cluster with realistic simulated users and reports what they experienced.
//
//	loadtest smoke                       ten seconds against a node of its own
//	loadtest list, loadtest show NAME    the scenarios that come with it
//	loadtest run NAME|FILE.yaml [--target URL ...] [--users N] [--seed N]
//	loadtest compare A.json B.json       the differences between two tests
//	loadtest issuer                      tokens for a cluster that is to be loaded
package main
