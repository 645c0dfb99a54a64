#!/bin/sh
# Before files are removed: for good where dpkg says "remove" or rpm says 0, else by an upgrade. The user and the data stay.
set -e
case $1 in
remove | 0) [ ! -d /run/systemd/system ] || systemctl disable --now rollcall.service ;;
esac
