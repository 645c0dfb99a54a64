# A product with chat and documents, at its busiest hour. Every number is an assumption: copy the file and put in your own.
name: product
about: 5,000 people of 50 customers with tabs, phones that go to the background, rooms and a backend, over TLS
duration: 90s
# Quiet devices get the last states of the logins with their first heartbeat.
warmup: 30s
settle: 20s
population:
  users: 5000
  # The largest customer has 1,100 of the people, and the smallest 22.
  tenants: 50
  team: 8
  contacts: {median: 30, sigma: 0.6, most: 200}
  # Of those who have a desktop.
  web: 0.1
  mobile: 0.6
# A quarter have only a phone. A phone is opened three times an hour for two minutes, so nine of ten are in the background.
phones: {only: 0.25, foreground: 2m, background: 18m}
# Nobody looks at four of five desktops and tabs.
clients: {json: 0.8, pings: true, quiet: 0.8, tls: true, unstored_lists: true}
# Three of ten people have three chats or documents open. Each of them writes twelve messages an hour, and opens six others.
rooms: {share: 0.3, each: 3, size: 8, typing: 10, moves: 2.5}
# Before it pushes a message, the backend reads the devices of the room's members. One read in six is for a list of people.
# It also publishes the start and the end of one call an hour for everybody, and follows each customer's changes.
backend: {reads: 6, users: 8, devices: 0.83, publishes: 2.8, feed: true}
# A status changes six times an hour. A device reports input twice a minute during use, which is a quarter of the time.
activity: {kind: rate, rate: 8.3, input_every: 2m}
# A phone in the foreground loses its network twice an hour.
flicker: {share: 1, every: 30m, away: 3s}
target: {default_limits: true}
connect: {over: 30s}
objectives:
  - lost == 0
  - reordered == 0
  - duplicated == 0
  - denied == 0
  - disconnected == 0
  - false_offline == 0
  - false_departures == 0
  - wrong_reads == 0
  - unanswered == 0
  - received.p99 <= 500ms
  # A quiet device gets changes with its heartbeat, every 25 s.
  - held.max <= 27s
  - rooms.p99 <= 500ms
  - returned.p99 <= 1s
  - read.p99 <= 500ms
  - posted.p99 <= 500ms
  - feed.p99 <= 2s
