// Package accesscmd has the commands that decide who gets in and who is shown to whom: keys, revoke and policy. They
// reach nodes only through the admin API.
package accesscmd
