# People in documents and chats. A fifth of the devices lose their network for a moment, which must show no departure.
name: rooms
about: 500 of 1,000 people are in rooms of ten, where they type and move
duration: 20s
population: {users: 1000}
rooms: {share: 0.5, size: 10, typing: 50, moves: 5, followed: true}
clients: {json: 0.5, pings: true}
activity: {kind: rate, rate: 10}
storms: [{at: 10s, share: 0.2, away: 1s, spread: 1s}]
objectives:
  - lost == 0
  - false_departures == 0
  - denied == 0
  - disconnected == 0
  # A change that follows another closely can wait for 100 ms.
  - rooms.p99 <= 250ms
