// Package target manages the nodes under test. It starts nodes as child processes, reads the metrics of any node, and
// checks whether this machine can hold a test.
//
// It owns the child processes, their data directories and their logs. It never opens a client connection.
//
//	Program --> Start --> Node  --ready--> URL, Admin
//	                       '-- Stop: SIGTERM, then SIGKILL
//	Scrape  --> CPU, memory, deliveries of a node, over /metrics
//	Need.Check --> missing resources, with advice
package target
