# A large installation at work. One person in a hundred has a socket, and the others are virtual endpoints of a gateway
# that joins the cluster. On two CPUs the logins take most of the time. Smaller: --scale 0.1
name: million
about: 1,000,000 people are connected and watch 50 each; 10,000 of them have sockets
duration: 120s
settle: 60s
population:
  users: 1_000_000
  virtual: 0.99
  tenants: 20
  foreign: 0.02
  team: 8
  contacts: {median: 50, sigma: 0, most: 50}
clients: {unstored_lists: true}
# Where the CPUs do not bear this pace, people wait outside and not in the queues of those who are there.
connect: {over: 15m, in_flight: 128}
# People use their desktops. Otherwise all would fade to idle and to away at the pace of the logins.
activity: {kind: rate, rate: 200, pause: 3s, input_every: 4m}
objectives:
  - lost == 0
  - reordered == 0
  - duplicated == 0
  - denied == 0
  - false_offline == 0
  - unanswered == 0
  - unsent == 0
  - received.p50 <= 100ms
  - server.memory <= 8GiB
