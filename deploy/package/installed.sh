#!/bin/sh
# Runs after the deb or rpm is installed or upgraded. Only a running node is restarted: a new one has no issuer
# configured yet.
set -e
getent group rollcall >/dev/null || groupadd --system rollcall
getent passwd rollcall >/dev/null ||
  useradd --system --gid rollcall --home-dir /var/lib/rollcall --shell /usr/sbin/nologin --comment Rollcall rollcall
[ -d /var/lib/rollcall ] || install -d -o rollcall -g rollcall -m 0700 /var/lib/rollcall
[ -e /var/lib/rollcall/data ] || grep -Eqs '^(issuer|token-key|token-secret-file)' /etc/rollcall/rollcall.yaml || echo "Next, run: sudo rollcall setup. To add this machine to a cluster instead, run on a member: sudo rollcall invite"
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  systemctl try-restart rollcall.service || echo "rollcall has not started again: see journalctl -u rollcall" >&2
  systemctl try-restart rollcall-connectors.service || echo "the connectors have not started again: see journalctl -u rollcall-connectors" >&2
fi
