# The bodies of the native routes, and the frames and events of streams.
components:
  schemas:
    Availability:
      type: string
      description: A newer node may add values. Show an unknown one as PresenceUnknown.
      x-extensible-enum: &availabilities [Available, AvailableIdle, Busy, BusyIdle, DoNotDisturb, BeRightBack, Away, Offline, PresenceUnknown]
    Activity:
      type: string
      description: A newer node may add values. Show an unknown one as PresenceUnknown.
      x-extensible-enum: &activities [ACTIVITIES] # filled in from the table in package presence
    PublishedAvailability: {type: string, enum: *availabilities}
    PublishedActivity: {type: string, enum: *activities}
    Device: {type: string, x-extensible-enum: [Unknown, Desktop, Web, Mobile, App]}
    ClientDevice: {type: string, enum: [Desktop, Web, Mobile]}
    LocationType: {type: string, x-extensible-enum: [Unspecified, Office, Remote, TimeOff]}
    LocationSource: {type: string, x-extensible-enum: [Manual, Scheduled, Automatic]}
    SourceKind: {type: string, enum: [client, app, preferred, note, calendar, keyedCalendar, call, location, leave]}
    NoticeCode: {type: string, x-extensible-enum: [token_expiring, going_away]}
    ErrorCode:
      type: string
      description: A stable name of the cause. A newer node may add codes.
      x-extensible-enum: [bad_duration, bad_id, bad_json, bad_note, bad_request, bad_state, enumeration_guard, feed_partial, forbidden,
        going_away, internal, issuer_unavailable, memory_low, method_not_allowed, min_copies, moved, no_gateway, no_session, not_found,
        older_member, outcome_unknown, overloaded, publish_rate, publisher_full, rate_limited, resync, storage_failed, storage_low,
        subscription_limit, token_expired, token_invalid, token_missing, token_too_large, too_large, too_many_blocks,
        too_many_connections, too_many_endpoints, too_many_from_address, too_many_headers, too_many_ids, too_many_subscriptions,
        too_slow, unsupported_encoding, version_conflict]
    Version: {type: string, pattern: "^A[0-9]{20}$", description: Compare versions of one user as text. A higher one is newer.}
    EndpointId: {type: string, pattern: "^[A-Za-z0-9._:-]{1,64}$", description: "Chosen by the client, one for each device or tab."}
    Microseconds: {type: integer, format: int64, minimum: 0, description: The cluster's time in unix microseconds.}

    Presence:
      type: object
      description: A user's presence as the caller may see it.
      required: [user, version, availability, activity]
      properties:
        user: {type: string, description: "8:orgid:<guid>, or <tenant>/8:orgid:<guid> for a user of another tenant."}
        userName: {type: string, description: The name by which the caller has asked for the user.}
        version: &version {$ref: "#/components/schemas/Version"}
        availability: {$ref: "#/components/schemas/Availability"}
        activity: {$ref: "#/components/schemas/Activity"}
        device: {$ref: "#/components/schemas/Device"}
        lastActive: &time {type: string, format: date-time}
        note: {$ref: "#/components/schemas/Note"}
        outOfOffice: {$ref: "#/components/schemas/OutOfOffice"}
        location: {$ref: "#/components/schemas/Location"}
        forced: {$ref: "#/components/schemas/Forced"}
        outsideWorkingHours: {type: boolean, description: The user has working hours and the time is outside them.}
        backAt: {<<: *time, description: When the user is expected back at work.}
        backOn: {type: string, format: date, description: "The user's working day that begins at backAt, after an absence in whole days."}
        since: {<<: *time, description: In a read with times only. When the status began.}
        freeAt: {<<: *time, description: In a read with times only. When the running chain of meetings ends.}
        locationUntil: {<<: *time, description: In the user's own read with times only. When the manual location ends.}
        timeZone: {type: string, description: In a read with times only. That of working hours with showReturn.}
        chosen: {$ref: "#/components/schemas/Chosen"}
        devices: {type: array, items: {$ref: "#/components/schemas/DeviceUse"}, description: "In a read with devices only. Empty if the user has none, and missing if nothing is known."}
        unknown: {type: boolean, description: "In a read only. The name has never had a presence, or another user signs in with the id."}
    Note:
      type: object
      description: The times are present only when users read their own presence.
      required: [content]
      properties:
        content: {type: string, description: Empty if the note has only data.}
        data: {description: Any JSON value of at most 256 bytes. The user's client chooses it.}
        pinned: {type: boolean}
        published: *time
        expiry: *time
    Chosen:
      type: object
      description: In a read with devices only. The preferred or planned status that is in force, also without a device.
      required: [availability, activity]
      properties:
        availability: {$ref: "#/components/schemas/Availability", description: Offline means that the user appears offline.}
        activity: {$ref: "#/components/schemas/Activity"}
        until: *time
    DeviceUse:
      type: object
      description: A user's devices of one kind. If some of them are connected, it describes only those.
      required: [device, availability, connected]
      properties:
        device: {$ref: "#/components/schemas/Device"}
        availability: {$ref: "#/components/schemas/Availability"}
        connected: {type: boolean, description: "False in the grace period, asleep, in the background, and for an application's session."}
        lastActive: {<<: *time, description: The last report of activity. Missing if last seen is off.}
    OutOfOffice: {type: object, properties: {message: {type: string}}}
    Location:
      type: object
      required: [type, source]
      properties:
        type: {$ref: "#/components/schemas/LocationType"}
        source: {$ref: "#/components/schemas/LocationSource"}
        placeId: {type: string}
    Forced: {type: object, description: The user has chosen the status. Present only when users read their own presence., properties: {until: *time, withoutDevice: {type: boolean}}}
    PresenceList:
      type: object
      required: [items]
      properties:
        items: &items {type: array, items: {$ref: "#/components/schemas/Presence"}}
        warnings: {type: array, items: {type: string}, description: One for each id with which another user signs in.}
    UserList: {type: object, required: [users], properties: {users: &strings {type: array, items: {type: string}}}}
    NamedUser:
      type: object
      required: [user]
      properties: {user: {type: string, description: Empty for an empty entry of the request.}, userName: {type: string}}
    NamedUserList:
      type: object
      required: [items]
      properties: {items: {type: array, items: {$ref: "#/components/schemas/NamedUser"}}, warnings: *strings}
    UnknownName: {type: object, required: [unknown, warning], properties: {unknown: *strings, warning: {type: string}}}
    NewPersonalKey:
      type: object
      required: [name]
      properties:
        name: {type: string, minLength: 1, maxLength: 64}
        readOnly: {type: boolean, description: The key cannot set the presence.}
        expires: {type: string, format: date-time, description: The default is never.}
    PersonalKeys:
      type: object
      required: [keys]
      properties:
        keys: {type: array, items: {$ref: "#/components/schemas/PersonalKey"}}
    PersonalKey:
      type: object
      required: [id, name, scopes, created]
      properties:
        id: {type: string}
        name: {type: string}
        scopes: {type: array, items: {type: string}}
        created: {type: string, format: date-time}
        expires: {type: string, format: date-time}
        lastUsed: {type: string, format: date-time, description: Later uses within an hour are not recorded.}
        secret: {type: string, description: The bearer token of a new key.}
    Settings:
      type: object
      description: A request needs lastSeen or agreed, and changes only what it has. An answer always has lastSeen.
      properties:
        lastSeen: {type: boolean, description: Others are shown when the user was last active.}
        agreed: {type: boolean, description: The user has agreed to be shown.}
        optIn: {type: boolean, readOnly: true, description: The tenant shows only users who have agreed.}
        mutualHiding: {type: boolean, readOnly: true, description: In the tenant a user who hides sees nobody else.}
        seesNobody: {type: boolean, readOnly: true, description: Mutual hiding applies to the user now.}
    Plan:
      type: object
      required: [end]
      properties:
        id: {type: string}
        start: *time
        end: *time
        availability: {type: string, description: As for the source preferred. A plan needs this or a note.}
        showEnd: {type: boolean, description: Viewers get the end as freeAt.}
        withoutDevice: {type: boolean, description: The status needs no session.}
        note: {type: string}
    PlanList: {type: object, required: [plans], properties: {plans: {type: array, items: {$ref: "#/components/schemas/Plan"}}}}
    Leave: {type: object, required: [key, start, end], properties: {key: {type: string}, start: *time, end: *time, firstDay: {type: string, format: date}, lastDay: {type: string, format: date}, note: {type: string}}}
    LeaveList: {type: object, required: [leave], properties: {leave: {type: array, items: {$ref: "#/components/schemas/Leave"}}}}
    WorkingHours:
      type: object
      required: [periods]
      properties:
        timeZone: {type: string, description: "An IANA name, such as Europe/Berlin."}
        periods: {type: array, items: {$ref: "#/components/schemas/WorkingPeriod"}}
        showReturn: {type: boolean, description: Viewers get the next start of work as backAt. They also get the time zone.}
    WorkingPeriod:
      type: object
      required: [days, start, end]
      properties:
        days: {type: array, items: {type: string}, description: Such as monday.}
        start: {type: string, description: "Such as 09:00."}
        end: {type: string, description: On the next day if it is before the start.}
        location: {type: string, description: "The usual work location: office or remote."}
    ClusterTime: {type: object, required: [time], properties: {time: &micros {$ref: "#/components/schemas/Microseconds"}}}
    Ticket:
      type: object
      required: [ticket, url, validMs]
      properties: {ticket: {type: string}, url: {type: string, description: The address of /v1/events with the ticket.}, validMs: &long {type: integer, format: int64}}
    Health:
      type: object
      required: [status]
      properties: {status: {type: string, x-extensible-enum: [live, ready, not ready]}, reason: {type: string}}
    DevelopmentToken:
      type: object
      required: [access_token, token_type, expires_in]
      properties: {access_token: {type: string}, token_type: {type: string}, expires_in: {type: integer, description: Seconds.}}
    OAuthError: {type: object, required: [error, error_description], properties: {error: {type: string}, error_description: {type: string}}}
    Refusal:
      type: object
      required: [code, message]
      properties: &refusal
        code: {$ref: "#/components/schemas/ErrorCode"}
        message: {type: string, description: For people. It may change.}
        retryAfterMs: {<<: *long, description: Present if waiting helps.}
        users: {<<: *strings, description: The entries of the request's list that caused the refusal. Send it again without them.}
        field: {type: string, description: "The field that caused the refusal, if an operator edits a person or a team."}
    ErrorResponse: {type: object, required: [error], properties: {error: &error {$ref: "#/components/schemas/Refusal"}}}
    ChangeLine:
      type: object
      description: A change has token and item, and a checkpoint has only token. A last line may have only error.
      properties:
        token: {type: string, description: The value of after that continues behind this line.}
        item: {$ref: "#/components/schemas/Presence"}
        late: {type: boolean, description: A newer change of the user came before.}
        tenant: {type: string, description: "The GUID of the user's tenant, in the feed of all tenants."}
        tenantName: {type: string, description: "Its name, if the nodes have stored it."}
        error: *error

    CalendarEntry:
      type: object
      required: [kind, start, end]
      properties:
        kind: {type: string, enum: [meeting, focus, outOfOffice]}
        start: *time
        end: *time
        openEnd: {type: boolean, description: "The absence may last beyond the end, so viewers get no backAt."}
        message: {type: string, description: The automatic reply of an outOfOffice entry.}
    PublishRequest:
      type: object
      required: [source]
      properties:
        <<: &source
          source: {$ref: "#/components/schemas/SourceKind"}
          user: {type: string, description: Required with an application's token.}
          clear: {type: boolean, description: Remove what the source has said.}
          key: {type: string, description: "Required for app (a session id), call (its id) and leave. For location: manual (the default), automatic or scheduled."}
          availability: {$ref: "#/components/schemas/PublishedAvailability", description: "Required for client, app and preferred, unless clear is set."}
          activity: {$ref: "#/components/schemas/PublishedActivity", description: The default is the activity with the name of the availability.}
          duration: {type: string, description: "ISO 8601, such as PT30M. For app, preferred, note, call and location."}
          idleMs: {<<: *long, description: For client and app. The time since the device was last used.}
          note: {type: string, description: For note and leave. Up to 280 characters. An empty text without data removes the note.}
          data: {description: "For note. The app's own JSON value of at most 256 bytes, such as an emoji."}
          pinned: {type: boolean, description: For note.}
          showEnd: {type: boolean, description: For preferred. Viewers get the end as freeAt.}
          withoutDevice: {type: boolean, description: For preferred. The status needs no session.}
          endsWithDay: {type: boolean, description: For location. It ends with the user's day.}
          start: {<<: *time, description: For leave. The default is now.}
          end: {<<: *time, description: For leave.}
          firstDay: {type: string, format: date, description: "For leave in whole days, in place of start. That counts only if the directory has no time zone for the user."}
          lastDay: {type: string, format: date, description: "For leave in whole days, in place of end, likewise."}
          entries: {type: array, maxItems: 256, items: {$ref: "#/components/schemas/CalendarEntry"}, description: For calendar and keyedCalendar. Replaces all entries of the calendar with that key.}
          parties: {type: integer, minimum: 0, maximum: 10000, description: For call.}
          presenting: {type: boolean, description: For call.}
          locationType: {type: string, enum: [office, remote, timeOff, unspecified], description: "Required for location, unless clear is set."}
          placeId: {type: string, description: For location.}
        endpoint: {$ref: "#/components/schemas/EndpointId", description: Required for client. The id of a connected endpoint.}
        device: &clientDevice {$ref: "#/components/schemas/ClientDevice"}
    PublishResult:
      type: object
      required: [version, durability]
      properties:
        version: *version
        durability: &durability {type: integer, description: The number of nodes that have stored the write so far.}
        refused: {<<: *strings, description: "Calendar entries that were skipped, each with the reason."}
        <<: &remarks
          ignored: &ignored {<<: *strings, description: Fields and parameters that had no effect.}
          unknown: &unknown {<<: *strings, description: "Names in the request that have never had a presence, and ids with which another user signs in."}
          warnings: *strings
    WatchRequest:
      type: object
      required: [url]
      properties:
        url: {type: string, description: The url of the endpoint's welcome.}
        <<: &listChange
          add: &watchUsers {<<: *strings, maxItems: 200}
          remove: *watchUsers
          replace: {type: boolean, description: Empty the list first.}
    WatchResult:
      type: object
      required: [watching, refused]
      properties:
        watching: &watching {type: integer, description: The length of the list after the change.}
        refused: &refusedUsers {<<: *strings, description: Users that were not added.}
        ids: &ids {type: object, additionalProperties: {type: string}, description: The id of each user that a watch has named by mail address.}
        <<: *remarks
    Acknowledgement:
      type: object
      required: [seq]
      properties: {seq: &acknowledged {<<: *long, minimum: 0, description: Every batch up to this number has arrived.}}

    ClientFrame:
      description: A text frame that a client sends.
      oneOf:
        - $ref: "#/components/schemas/HelloFrame"
        - $ref: "#/components/schemas/PublishFrame"
        - $ref: "#/components/schemas/WatchFrame"
        - $ref: "#/components/schemas/UnwatchFrame"
        - $ref: "#/components/schemas/WatchGroupFrame"
        - $ref: "#/components/schemas/UnwatchGroupFrame"
        - $ref: "#/components/schemas/EnterRoomFrame"
        - $ref: "#/components/schemas/LeaveRoomFrame"
        - $ref: "#/components/schemas/AckFrame"
        - $ref: "#/components/schemas/ActivityFrame"
        - $ref: "#/components/schemas/TokenFrame"
        - $ref: "#/components/schemas/PingFrame"
        - $ref: "#/components/schemas/ByeFrame"
      discriminator:
        propertyName: type
        mapping:
          hello: "#/components/schemas/HelloFrame"
          publish: "#/components/schemas/PublishFrame"
          watch: "#/components/schemas/WatchFrame"
          unwatch: "#/components/schemas/UnwatchFrame"
          watchGroup: "#/components/schemas/WatchGroupFrame"
          unwatchGroup: "#/components/schemas/UnwatchGroupFrame"
          enterRoom: "#/components/schemas/EnterRoomFrame"
          leaveRoom: "#/components/schemas/LeaveRoomFrame"
          ack: "#/components/schemas/AckFrame"
          activity: "#/components/schemas/ActivityFrame"
          token: "#/components/schemas/TokenFrame"
          ping: "#/components/schemas/PingFrame"
          bye: "#/components/schemas/ByeFrame"
    HelloFrame:
      type: object
      description: The first frame. It is answered by welcome, or by error and the end of the connection.
      required: [type, token, endpoint]
      properties:
        type: {type: string, enum: [hello]}
        token: {type: string}
        endpoint: {$ref: "#/components/schemas/EndpointId"}
        device: *clientDevice
        session: {type: string, description: "The session of the last welcome, to resume."}
        ack: {<<: *long, minimum: 0, description: The seq of the last batch of that session.}
        lazyAcks: {type: boolean, description: Ask for lazy acknowledgements.}
        unstoredList: {type: boolean, description: "Begin a new session with an empty watch list, and do not store the list."}
        movable: {type: boolean, description: The client follows a `going_away` notice that comes instead of the welcome.}
        changeNotices: {type: boolean, description: Ask for `changed` frames.}
        availability: {$ref: "#/components/schemas/PublishedAvailability", description: "The device's state, which the node publishes as the source `client`."}
        activity: {$ref: "#/components/schemas/PublishedActivity"}
        idleMs: {<<: *long, minimum: 0, description: The time since the device was last used.}
        watchList: {type: array, maxItems: 1000, items: {type: string}, description: "The users to watch, in place of the stream's list. Those who cannot be watched are left out, and named in an error. It implies `unstoredList`."}
    PublishFrame:
      type: object
      required: [type, source]
      properties:
        type: {type: string, enum: [publish]}
        id: &id {<<: *long, minimum: 1, description: Repeated in the answer. A request without it is answered only on error.}
        sentAt: &sentAt {<<: *micros, description: The cluster's time at which the write was sent.}
        <<: *source
    WatchFrame:
      type: object
      required: [type]
      properties: {type: {type: string, enum: [watch]}, id: *id, sentAt: *sentAt, <<: *listChange,
        watchList: {type: array, maxItems: 1000, items: {type: string}, description: "The whole list, in place of the other fields. Users who cannot be watched are left out, and named in an error."}}
    UnwatchFrame:
      type: object
      required: [type, users]
      properties: {type: {type: string, enum: [unwatch]}, id: *id, sentAt: *sentAt, users: *watchUsers}
    WatchGroupFrame:
      type: object
      description: Watches a group of the directory until the connection ends. It replaces a watch of the same name.
      required: [type, watch, group]
      properties:
        type: {type: string, enum: [watchGroup]}
        id: *id
        watch: &watchName {type: string, minLength: 1, maxLength: 64, description: A name that the client chooses for the watch.}
        group: {type: string, description: "The group's id, or * for everybody in the directory."}
        offset: &windowOffset {type: integer, minimum: 0, description: "The position of the window among the members that pass the filters, in name order."}
        size: {type: integer, minimum: 0, maximum: 200, description: The number of members in the window. The default of 0 asks for counts only.}
        availabilities: {<<: *strings, description: Only members with one of these availabilities are in the window.}
        locations: {<<: *strings, description: Only members with one of these types of work location are in the window.}
        orOnLeave: {type: boolean, description: Members who are out of office or have time off pass the filter availabilities.}
        onLeave: {type: boolean, description: "Only the members who are out of office or have time off are in the window, or with false only the others."}
    UnwatchGroupFrame:
      type: object
      required: [type, watch]
      properties: {type: {type: string, enum: [unwatchGroup]}, id: *id, watch: *watchName}
    EnterRoomFrame:
      type: object
      description: Enters a room until the connection ends. Sending it again replaces all its fields.
      required: [type, room]
      properties:
        type: {type: string, enum: [enterRoom]}
        id: *id
        room: &roomName {type: string, minLength: 1, maxLength: 128}
        size: {type: integer, minimum: 0, maximum: 200, description: The number of members to list. The default is 50.}
        data: &roomData {description: Any JSON value of at most 256 bytes. The member's client chooses it.}
        dataAgeMs: {<<: *long, description: "The time since the data was set or removed. Without it, other data counts as new."}
        typing: {type: boolean, description: Ends 5 to 6 s after the last frame that has it.}
        listen: {type: boolean, description: Watch without being a member.}
        grant: {type: string, description: Another token of the same user that allows the room.}
    LeaveRoomFrame:
      type: object
      required: [type, room]
      properties: {type: {type: string, enum: [leaveRoom]}, id: *id, room: *roomName}
    AckFrame:
      type: object
      required: [type, seq]
      properties: {type: {type: string, enum: [ack]}, seq: *acknowledged}
    ActivityFrame:
      type: object
      required: [type]
      properties:
        type: {type: string, enum: [activity]}
        id: *id
        sentAt: *sentAt
        active: {type: boolean, description: "True or missing: the user is active. False: the device is only awake."}
        asleep: {type: boolean, description: The device is about to sleep.}
        backgroundMs: {<<: *long, minimum: 0, description: "With `asleep`: the device is Away for this long, or for the policy's `background` if that is shorter. The node then closes the connection."}
    TokenFrame:
      type: object
      description: A fresh token of the same user or application. An invalid or foreign one gets an error, and the old token stays in use.
      required: [type, token]
      properties: {type: {type: string, enum: [token]}, id: *id, token: {type: string}}
    PingFrame:
      type: object
      required: [type]
      properties:
        type: {type: string, enum: [ping]}
        seq: {<<: *long, minimum: 0, description: "Acknowledges as an ack frame does, if the welcome has pingAfterMs."}
        quiet: {type: boolean, description: "Nobody looks at the client, so its updates may wait for the next pong. A ping without it ends that."}
    ByeFrame:
      type: object
      description: Ends the device's session, and forgets its list.
      required: [type]
      properties: {type: {type: string, enum: [bye]}, id: *id, sentAt: *sentAt}

    WelcomeEvent:
      type: object
      required: [endpoint, session, url, resumed, watching, user, pingMs, maxMessage, time]
      properties: &welcome
        endpoint: {type: string}
        session: {type: string, description: For the next hello.}
        url: {type: string, description: The endpoint's Trouter URL.}
        resumed: {type: boolean, description: "True: unacknowledged batches follow. False: seq begins again at 1, and all states follow."}
        watching: {type: integer, description: The length of the endpoint's list. It is 0 if a stored list could not be read at once.}
        user: {type: string, description: "The caller's id, or 28:<application id>."}
        userName: {type: string}
        pingMs: {<<: *long, description: "The longest time without a frame or a ping from the node. Pings come earlier, to leave a margin."}
        maxMessage: {type: integer, description: "The size of the largest frame that a client may send, in bytes."}
        lazyAcks: {type: boolean, description: The node has agreed to lazy acknowledgements.}
        time: *micros
    BatchEvent:
      type: object
      required: [seq, items]
      properties: &batch
        seq: {<<: *long, minimum: 1, description: The number to acknowledge. A batch that is sent again keeps it.}
        items: {<<: *items, maxItems: 100}
    GroupEvent:
      type: object
      description: A watched group as the viewer may see it.
      required: [watch]
      properties: &groupView
        watch: *watchName
        complete: {type: boolean, description: "The frame is the first after a watchGroup, and depends on no earlier frame."}
        total: {type: integer, description: The number of members.}
        counts: {type: object, additionalProperties: {type: integer}, description: All members by availability.}
        locations: {type: object, additionalProperties: {type: integer}, description: All members by type of work location.}
        onLeave: {type: object, additionalProperties: {type: integer}, description: Those of counts who are out of office or have time off. It has only the numbers above 0.}
        matching: {type: integer, description: The number of members that pass the filters.}
        offset: *windowOffset
        pending: {type: integer, description: The number of members whose state is not known yet. They count as PresenceUnknown.}
        order: {<<: *strings, description: The users in the window. Missing if they are the same as before.}
        members: {type: array, items: {$ref: "#/components/schemas/GroupMember"}, description: The members that are new in the window or have changed.}
    DoneEvent:
      type: object
      description: The list of the parameter watch is stored.
      required: [watching]
      properties: {watching: *watching, refused: *refusedUsers, unknown: *unknown, ids: *ids}
    NoticeEvent:
      type: object
      required: [code, afterMs]
      properties: &notice
        code: {$ref: "#/components/schemas/NoticeCode"}
        afterMs: {<<: *long, description: The time until the node ends the connection.}
        url: {type: string, description: Of going_away. The address of the node to connect to.}
        delayMs: {<<: *long, description: Of going_away. The time to wait before connecting.}
    CloseEvent:
      type: object
      required: [code, reason]
      properties: {code: {type: integer, description: A close code of the WebSocket.}, reason: {type: string}}

    ServerFrame:
      description: A text frame that a node sends.
      oneOf:
        - $ref: "#/components/schemas/WelcomeFrame"
        - $ref: "#/components/schemas/BatchFrame"
        - $ref: "#/components/schemas/GroupFrame"
        - $ref: "#/components/schemas/RoomFrame"
        - $ref: "#/components/schemas/DoneFrame"
        - $ref: "#/components/schemas/ErrorFrame"
        - $ref: "#/components/schemas/NoticeFrame"
        - $ref: "#/components/schemas/ChangedFrame"
        - $ref: "#/components/schemas/PongFrame"
      discriminator:
        propertyName: type
        mapping:
          welcome: "#/components/schemas/WelcomeFrame"
          batch: "#/components/schemas/BatchFrame"
          group: "#/components/schemas/GroupFrame"
          room: "#/components/schemas/RoomFrame"
          done: "#/components/schemas/DoneFrame"
          error: "#/components/schemas/ErrorFrame"
          notice: "#/components/schemas/NoticeFrame"
          changed: "#/components/schemas/ChangedFrame"
          pong: "#/components/schemas/PongFrame"
    WelcomeFrame:
      type: object
      required: [type, endpoint, session, url, resumed, watching, user, pingMs, maxMessage, time]
      properties: {type: {type: string, enum: [welcome]}, <<: *welcome, ignored: *ignored,
        maxRooms: {type: integer, description: "The number of rooms that the connection can be in. Twice as many frames that enter or leave rooms may be sent at once, and that allowance refills in 10 s."},
        watchRate: {type: integer, description: The number of watch frames a second that do not count against the rate of frames.},
        unstoredList: {type: boolean, description: The session's watch list began empty and is not stored.},
        present: {type: boolean, description: The node publishes the `availability` of the hello.},
        pingAfterMs: {<<: *long, description: The silence after which the client should ping.},
        idlePingAfterMs: {<<: *long, description: "The same for a client that nobody is looking at, such as a hidden tab or a phone."}}
    BatchFrame:
      type: object
      required: [type, seq, items]
      properties: {type: {type: string, enum: [batch]}, <<: *batch}
    GroupFrame:
      type: object
      description: A watched group as the viewer may see it. With error the watch has ended, and the other fields but watch are missing.
      required: [type, watch]
      properties: {type: {type: string, enum: [group]}, error: {type: object, required: [code, message], properties: *refusal}, <<: *groupView}
    GroupMember:
      type: object
      required: [person, presence]
      properties:
        person: {$ref: "#/components/schemas/Person"}
        presence: {$ref: "#/components/schemas/Presence"}
    RoomFrame:
      type: object
      description: A room as the viewer may see it. With error the connection has left it, and the other fields but room are missing.
      required: [type, room]
      properties:
        type: {type: string, enum: [room]}
        room: *roomName
        error: {type: object, required: [code, message], properties: *refusal}
        complete: {type: boolean, description: The frame replaces the view.}
        graceMs: {<<: *long, description: With complete. For how long after a lost connection members whom this view lacks may return.}
        partial: &partial {type: boolean, description: "Members may be missing, because their node was just lost."}
        total: {type: integer, description: "The number of members, also outside the window."}
        members: {type: array, items: &roomMember {$ref: "#/components/schemas/RoomMember"}, description: The members that are new in the window or have changed.}
        left: {<<: *strings, description: The users who are no longer in the window.}
        typing: {type: array, items: *roomMember, description: "All who are typing, at most ten."}
    RoomMember:
      type: object
      required: [user, availability, activity]
      properties:
        user: {type: string}
        userName: {type: string, description: The name in the member's token.}
        availability: {$ref: "#/components/schemas/Availability"}
        activity: {$ref: "#/components/schemas/Activity"}
        data: *roomData
        note: {$ref: "#/components/schemas/Note", description: Present if the member's note has data. A room does not show its text.}
    Room:
      type: object
      required: [total, members, typing]
      properties: {total: {type: integer}, members: {type: array, items: *roomMember}, typing: {type: array, items: *roomMember}, partial: *partial}
    RoomList:
      type: object
      required: [rooms]
      properties:
        rooms: {type: array, description: Sorted by name., items: {type: object, required: [name, total], properties: {name: *roomName, total: {type: integer}}}}
        partial: *partial
    RoomLine:
      type: object
      description: A line of a stream of rooms. It has either type or error, which ends the stream.
      properties:
        type: {type: string, x-extensible-enum: [enter, leave, ready], description: ready follows those who were there at the start. It is repeated when partial changes.}
        room: *roomName
        member: *roomMember
        partial: *partial
        error: {type: object, required: [code, message], properties: *refusal}
    DoneFrame:
      type: object
      description: The request with this id is carried out.
      required: [type, id]
      properties:
        type: {type: string, enum: [done]}
        id: *long
        version: {<<: *version, description: Of a publish or of activity.}
        durability: {<<: *durability, description: The number of nodes that have stored the write so far. Missing if nothing had to be stored.}
        watching: {type: integer, description: Of watch and unwatch. The length of the list after the change.}
        refused: {<<: *strings, description: "Of watch: users that were not added. Of a calendar: entries that were skipped."}
        ids: *ids
        time: &answerTime {<<: *micros, description: Present once the client has sent a sentAt.}
        <<: *remarks
    ErrorFrame:
      type: object
      required: [type, code, message]
      properties:
        type: {type: string, enum: [error]}
        id: {<<: *long, description: Missing if the refused frame had none or could not be read.}
        <<: *refusal
        time: *answerTime
    NoticeFrame:
      type: object
      required: [type, code, afterMs]
      properties: {type: {type: string, enum: [notice]}, <<: *notice}
    ChangedFrame:
      type: object
      description: Something that the client may have read has changed. It is sent only after a hello with `changeNotices`.
      required: [type, kinds]
      properties:
        type: {type: string, enum: [changed]}
        kinds: {type: array, items: {type: string}, description: "What to read again: `directory` or `account`. Ignore other values."}
    PongFrame:
      type: object
      required: [type]
      properties:
        type: {type: string, enum: [pong]}
        pingAfterMs: {type: integer, description: "For a quiet client: the node sends another pong within this time, so no ping is needed before."}
