# Everything happens by the bell. A team is a class, and a lesson a meeting that nearly all classes begin on the hour.
name: school
about: 1,200 pupils and staff come within ten minutes and begin lessons together, from 07:40 to 09:10
duration: 120s
population:
  users: 1200
  team: 25
  contacts: {median: 28, sigma: 0.3, most: 100}
  mobile: 0.4
connect: {over: 2s}
activity:
  kind: day
  weekday: wed
  start: "07:40"
  speed: 45
  shifts:
    - {start: "08:00", end: "15:00", share: 0.85, days: [mon, tue, wed, thu, fri], spread: 10m, break: 45m, holiday: 0.05, meetings: 0.95, meeting_length: 45m, calls: 0}
    # Part-time teachers, and the office.
    - {start: "09:00", end: "13:00", share: 0.1, days: [mon, wed, fri], meetings: 0.8, meeting_length: 45m}
    - {start: "07:30", end: "16:00", share: 0.05, days: [mon, tue, wed, thu, fri], break: 30m, meetings: 0.1, calls: 4, call_length: 3m}
objectives:
  - lost == 0
  - reordered == 0
  - denied == 0
  - unsent == 0
  - ready.p99 <= 2s
  - received.p99 <= 500ms
