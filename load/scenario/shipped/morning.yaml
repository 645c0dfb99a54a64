# A large company begins its day on one node. Others watch those who come, so each login is a change for up to 200.
# It needs 54,272 descriptors (ulimit -Hn); with fewer take --scale.
name: morning
about: 50,000 people of one tenant log in within five minutes, each watches 200
duration: 5m10s
settle: 30s
population:
  users: 50_000
  team: 8
  contacts: {median: 200, sigma: 0, most: 200}
connect: {over: 5m, measured: true}
activity: {kind: none, input_every: 4m}
objectives:
  - lost == 0
  - reordered == 0
  - denied == 0
  - failed_connects == 0
  - ready.max <= 1s
  - received.p99 <= 100ms
