# The logins are meant to overload three nodes on two cores; on a larger machine shorten connect.over.
# Newcomers and the killed node's clients may wait. Everybody else must not notice.
name: morning-and-loss
about: 15,000 people log in to three nodes within 45 s; then one node is killed and returns
duration: 60s
settle: 60s
target: {nodes: 3}
population: {users: 15000, team: 1, contacts: {median: 100, sigma: 0, most: 100}}
connect: {over: 45s}
activity: {kind: rate, rate: 100}
faults: [{at: 10s, kind: kill, node: 2, for: 25s}]
objectives:
  - lost == 0
  - reordered == 0
  - unanswered == 0
  - ready.p99 <= 15s
  - ready.worst_share >= 0.7
  - bystanders.logins <= 500ms
  - recovery.clients <= 15s
  - bystanders.fault <= 500ms
  - bystanders.return <= 250ms
  - unchanged == 0
  - false_offline == 0
