# The connectors that "rollcall connectors" runs: see docs/connectors.md.
# After a change: rollcall config check /etc/rollcall/connectors.yaml, then systemctl restart rollcall-connectors.

# The cluster's public address, or a list of its nodes' addresses.
#connectors-server: https://presence.example.com
# A file with the output of "rollcall keys create connectors --scope connector". The user rollcall must be able to read it.
#connectors-key-file: /etc/rollcall/connectors.key
# Serves /metrics, /livez and /readyz.
connectors-listen: 127.0.0.1:9464

# The service does not start without a connector. This one reads the calendar links that people paste on the page.
#connectors:
#  - name: links
#    type: calendar-links
