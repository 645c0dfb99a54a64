// Package usercmd has the commands that show and end what the cluster holds for users: connections, disconnect, devices,
// delivery, erase and purge. They reach nodes only through the admin API.
package usercmd
