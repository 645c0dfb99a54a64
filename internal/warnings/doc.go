// Package warnings finds what a client should be told about a request that succeeds: the parts that its route does not
// read, and the names of users who have never had a presence. Any name is a valid user, so a misspelled one would
// otherwise pass for a colleague who is offline.
//
// It owns the headers that list both. It never refuses a request, changes no user, and keeps nothing between requests. A
// user whose node does not answer in time counts as known.
package warnings
