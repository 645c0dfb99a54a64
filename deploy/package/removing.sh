#!/bin/sh
# Runs before the package's files are removed. The argument "remove" (dpkg) or 0 (rpm) means an uninstall, anything else
# an upgrade. The system user and the data are kept.
set -e
case $1 in
remove | 0) [ ! -d /run/systemd/system ] || systemctl disable --now rollcall-backup.timer rollcall-backup.service rollcall-connectors.service rollcall.service ;;
esac
