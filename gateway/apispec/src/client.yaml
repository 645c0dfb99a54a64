# The document's head, and the routes of the public listener.
openapi: 3.1.0
info:
  title: Rollcall
  version: "1"
  summary: Presence of users, published by their devices and applications and pushed to watchers.
  description: >-
    The native and the admin routes of a node. The frames of the WebSocket are the schemas ClientFrame and
    ServerFrame. Requests are described in their canonical form; a node also reads other spellings. Ignore unknown
    fields in answers, because a newer node may add some. It may also add values to each x-extensible-enum.
    Microsoft Graph's routes are described by /v1.0/$metadata.
servers:
  - {url: "..", description: "The node that serves this document at /v1/openapi.json, also behind a proxy or below a path."}
security: [{accessToken: []}]
tags:
  - {name: presence, description: Publishing and reading.}
  - {name: streams, description: Connections that receive changes.}
  - {name: me, description: The caller's own blocks and settings.}
  - {name: directory, description: The people and groups of the caller's tenant.}
  - {name: connectors, description: For the programs that publish presence from calendars and phones.}
  - {name: tenant, description: For an application that administers its tenant.}
  - {name: node, description: Routes that need no token.}
  - {name: admin, description: For operators. These routes are on the admin listener.}
paths:
  /v1/publish:
    post:
      operationId: publish
      tags: [presence]
      summary: Set or clear one source of a user's presence.
      parameters: [&sentAt {$ref: "#/components/parameters/SentAt"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/PublishRequest"}}}}
      responses:
        "200": {description: The source is stored., content: {application/json: {schema: {$ref: "#/components/schemas/PublishResult"}}}}
        default: &error {$ref: "#/components/responses/Error"}
  /v1/presence:
    get:
      operationId: getPresence
      tags: [presence]
      summary: Read the presence of some users.
      parameters:
        - {name: user, in: query, required: true, description: "About 200 users fit into a URL. For more, use POST.", schema: &users {type: array, items: {type: string}}}
        - &times {name: times, in: query, description: Adds since and freeAt to the items., schema: {type: boolean}}
        - &devices {name: devices, in: query, description: Adds chosen and devices to the items. Needs Presence.Devices.Read.All., schema: {type: boolean}}
      responses: &presences
        "200": {description: "One item for each user, in their order.", content: {application/json: {schema: {$ref: "#/components/schemas/PresenceList"}}}}
        default: *error
    post:
      operationId: readPresence
      tags: [presence]
      summary: Read the presence of up to 650 users.
      parameters: [*times, *devices]
      requestBody: &userList {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/UserList"}}}}
      responses: *presences
  /v1/ids:
    post:
      operationId: lookUpIds
      tags: [presence]
      summary: Map up to 650 names to user ids.
      requestBody: *userList
      responses:
        "200": {description: "One item for each name, in their order.", content: {application/json: {schema: {$ref: "#/components/schemas/NamedUserList"}}}}
        default: *error
  /v1/room:
    get:
      operationId: readRoom
      tags: [presence]
      summary: Tell an application who is in a room.
      parameters:
        - {name: name, in: query, required: true, schema: {type: string}}
      responses:
        "200": {description: All members., content: {application/json: {schema: {$ref: "#/components/schemas/Room"}}}}
        default: *error
  /v1/rooms:
    get:
      operationId: listRooms
      tags: [presence]
      summary: List the occupied rooms of the application's tenant, or follow who enters and leaves them.
      parameters:
        - {name: prefix, in: query, description: Only the rooms whose names begin so., schema: {type: string}}
        - {name: follow, in: query, description: "List the members instead, and keep the answer open for further events.", schema: {type: boolean}}
        - {name: client, in: query, description: "The program's name and version, for the operator.", schema: {type: string}}
      responses:
        "200":
          description: The rooms. With follow, one JSON object on each line, described by x-lines; an empty line keeps the connection alive.
          headers: &maxSilence {Rollcall-Max-Silence: {description: With follow. The seconds without a line after which to reconnect., schema: {type: integer}}}
          content:
            application/json: {schema: {$ref: "#/components/schemas/RoomList"}}
            application/x-ndjson: {schema: {type: string}, x-lines: {$ref: "#/components/schemas/RoomLine"}}
        default: *error
  /v1/explain:
    get:
      operationId: explain
      tags: [presence]
      summary: Explain why a user is shown as they are.
      parameters:
        - {name: user, in: query, description: The default is the caller., schema: {type: string}}
        - $ref: "#/components/parameters/Viewer"
        - $ref: "#/components/parameters/At"
        - $ref: "#/components/parameters/If"
        - $ref: "#/components/parameters/TimeZone"
        - $ref: "#/components/parameters/Offsets"
      responses:
        "200": {description: The explanation., content: {application/json: {schema: {$ref: "#/components/schemas/Explanation"}}}}
        default: *error
  /v1/stream:
    get:
      operationId: openStream
      tags: [streams]
      summary: Open a WebSocket.
      description: >-
        Use a WebSocket library and the subprotocol rollcall.v1.json. The client sends ClientFrame, beginning with a
        hello that carries the token, and receives ServerFrame.
      security: []
      parameters:
        - &client {name: client, in: query, description: The program's name for operators. The default is the User-Agent., schema: {type: string}}
        - $ref: "#/components/parameters/Tenant"
      responses:
        "101": {description: The connection is a WebSocket now.}
        "400": {description: "The handshake is malformed, or offers only unknown subprotocols.", content: &text {text/plain: {schema: {type: string}}}}
        "403": {description: The page's origin is not allowed., content: *text}
        "426": {description: The request is not a handshake of WebSocket version 13., content: *text}
        default: *error
  /v1/events:
    get:
      operationId: openEvents
      tags: [streams]
      summary: Open a stream of server-sent events.
      security: [{accessToken: []}, {ticket: []}]
      parameters:
        - {name: endpoint, in: query, description: Required unless watch or group is given., schema: {$ref: "#/components/schemas/EndpointId"}}
        - {name: device, in: query, schema: {$ref: "#/components/schemas/ClientDevice"}}
        - {name: watch, in: query, description: Replaces the endpoint's list. Batches then need no acknowledgement., schema: *users}
        - {name: group, in: query, description: "The ids of groups to watch, or * for everybody. Each is the name of its watch.", schema: &names {type: array, items: {type: string}}}
        - {name: offset, in: query, description: "For each group, as in the frame watchGroup.", schema: {type: integer, minimum: 0}}
        - {name: size, in: query, description: "For each group, as in the frame watchGroup.", schema: {type: integer, minimum: 0, maximum: 200}}
        - {name: availabilities, in: query, description: "For each group, as in the frame watchGroup.", schema: *names}
        - {name: onLeave, in: query, description: "For each group, as in the frame watchGroup.", schema: {type: boolean}}
        - {name: orOnLeave, in: query, description: "For each group, as in the frame watchGroup.", schema: {type: boolean}}
        - {name: locations, in: query, description: "For each group, as in the frame watchGroup.", schema: *names}
        - *client
        - {name: Last-Event-ID, in: header, description: "The id of the last event, to resume.", schema: {type: string}}
      responses:
        "200":
          description: The events. x-events has the schema of each event's data.
          content:
            text/event-stream:
              schema: {type: string}
              x-events:
                welcome: {$ref: "#/components/schemas/WelcomeEvent"}
                batch: {$ref: "#/components/schemas/BatchEvent"}
                group: {$ref: "#/components/schemas/GroupEvent"}
                done: {$ref: "#/components/schemas/DoneEvent"}
                notice: {$ref: "#/components/schemas/NoticeEvent"}
                error: {$ref: "#/components/schemas/Refusal"}
                close: {$ref: "#/components/schemas/CloseEvent"}
        default: *error
  /v1/ticket:
    post:
      operationId: createTicket
      tags: [streams]
      summary: Get a ticket with which a browser's EventSource opens /v1/events.
      responses:
        "200": {description: The ticket., content: {application/json: {schema: {$ref: "#/components/schemas/Ticket"}}}}
        default: *error
  /v1/watch:
    post:
      operationId: watch
      tags: [streams]
      summary: Change the list of users that an endpoint watches.
      parameters: [*sentAt]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/WatchRequest"}}}}
      responses:
        "200": {description: The list is stored. The states go to the endpoint., content: {application/json: {schema: {$ref: "#/components/schemas/WatchResult"}}}}
        default: *error
  /trouter/{org}/{tenant}/{node}/{endpoint}/ack:
    post:
      operationId: acknowledge
      tags: [streams]
      summary: Acknowledge the batches of an event stream.
      description: The address is the url of the welcome, followed by ack.
      parameters:
        - {name: org, in: path, required: true, schema: {type: string}}
        - {name: tenant, in: path, required: true, schema: {type: string}}
        - {name: node, in: path, required: true, schema: {type: string}}
        - {name: endpoint, in: path, required: true, schema: {type: string}}
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Acknowledgement"}}}}
      responses:
        "204": {description: The batches are acknowledged.}
        default: *error
  /v1/changes:
    get:
      operationId: getChanges
      tags: [streams]
      summary: Read the change feed of the application's tenant, or of all tenants with a key for all that names none.
      parameters:
        - &after {name: after, in: query, description: "The token of a line, or start. The default is now.", schema: {type: string}}
        - &follow {name: follow, in: query, description: Keep the answer open for further changes., schema: {type: boolean}}
        - &checkpoints {name: checkpoints, in: query, description: Also send lines that have only a token., schema: {type: boolean}}
        - {name: user, in: query, description: Only the changes of these users., schema: *users}
        - *client
      responses: &changes
        "200":
          description: One JSON object on each line, described by x-lines. An empty line means that there is nothing newer.
          headers: *maxSilence
          content: {application/x-ndjson: {schema: {type: string}, x-lines: {$ref: "#/components/schemas/ChangeLine"}}}
        default: *error
    post:
      operationId: readChanges
      tags: [streams]
      summary: Read the change feed of up to 650 users.
      parameters: [*after, *follow, *checkpoints, *client]
      requestBody: *userList
      responses: *changes
  /v1/me/blocks:
    get:
      operationId: listBlocks
      tags: [me]
      summary: List the users whom the caller has blocked.
      responses:
        "200": {description: Their ids., content: {application/json: {schema: {$ref: "#/components/schemas/UserList"}}}}
        default: *error
  /v1/me/blocks/{user}:
    put:
      operationId: block
      tags: [me]
      summary: Block a user, who then sees the caller as Offline.
      parameters: &userWrite [{name: user, in: path, required: true, schema: {type: string}}, *sentAt]
      responses: &blocked
        "200": {description: "The change is stored, but the name has never been seen.", content: {application/json: {schema: {$ref: "#/components/schemas/UnknownName"}}}}
        "204": {description: The change is stored.}
        default: *error
    delete:
      operationId: unblock
      tags: [me]
      summary: Remove a block.
      parameters: *userWrite
      responses: *blocked
  /v1/me/favourites:
    get:
      operationId: listFavourites
      tags: [me]
      summary: List the caller's favourites.
      responses:
        "200": {description: Their ids., content: {application/json: {schema: {$ref: "#/components/schemas/UserList"}}}}
        default: *error
  /v1/me/favourites/{user}:
    put:
      operationId: addFavourite
      tags: [me]
      summary: Add a user to the caller's favourites.
      parameters: *userWrite
      responses: &favouriteStored
        "204": {description: The change is stored.}
        default: *error
    delete:
      operationId: removeFavourite
      tags: [me]
      summary: Remove a user from the caller's favourites.
      parameters: *userWrite
      responses: *favouriteStored
  /v1/me/settings:
    get:
      operationId: getSettings
      tags: [me]
      summary: Read the caller's settings.
      responses: &settings
        "200": {description: The settings., content: {application/json: {schema: {$ref: "#/components/schemas/Settings"}}}}
        default: *error
    put:
      operationId: setSettings
      tags: [me]
      summary: Change the caller's settings.
      parameters: [*sentAt]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Settings"}}}}
      responses: *settings
  /v1/me/profile:
    get:
      operationId: getProfile
      tags: [me]
      summary: Read the phone, time zone and photo that the caller has set, and those from the directory's source.
      responses: &profile
        "200": {description: The profile., content: {application/json: {schema: {$ref: "#/components/schemas/Profile"}}}}
        default: *error
    put:
      operationId: setProfile
      tags: [me]
      summary: Change the fields of the caller's profile that the body names. An empty string removes one.
      parameters: [*sentAt]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/ProfileChange"}}}}
      responses: *profile
  /v1/me/working-hours:
    get:
      operationId: getWorkingHours
      tags: [me]
      summary: Read the caller's working hours.
      responses: &workingHours
        "200": {description: The working hours., content: &workingHoursBody {application/json: {schema: {$ref: "#/components/schemas/WorkingHours"}}}}
        default: *error
    put:
      operationId: setWorkingHours
      tags: [me]
      summary: Replace the caller's working hours. An empty list of periods removes them.
      parameters: [*sentAt]
      requestBody: {required: true, content: *workingHoursBody}
      responses: *workingHours
  /v1/me/leave:
    get:
      operationId: listLeave
      tags: [me]
      summary: List the caller's leave that has not ended, by its start. The source leave sets and clears it.
      responses:
        "200": {description: The leave., content: {application/json: {schema: {$ref: "#/components/schemas/LeaveList"}}}}
        default: *error
  /v1/me/plans:
    get:
      operationId: listPlans
      tags: [me]
      summary: List the caller's plans that have not ended, by their start.
      responses:
        "200": {description: The plans., content: {application/json: {schema: {$ref: "#/components/schemas/PlanList"}}}}
        default: *error
  /v1/me/plans/{id}:
    put:
      operationId: setPlan
      tags: [me]
      summary: Plan a status or a note, or replace the plan with this id.
      parameters: &planWrite [{name: id, in: path, required: true, description: "Up to 40 letters, digits and hyphens.", schema: {type: string}}, *sentAt]
      requestBody: {required: true, content: &planBody {application/json: {schema: {$ref: "#/components/schemas/Plan"}}}}
      responses:
        "200": {description: The plan as stored., content: *planBody}
        default: *error
    delete:
      operationId: cancelPlan
      tags: [me]
      summary: Cancel a plan.
      parameters: *planWrite
      responses:
        "204": {description: The plan does not exist any more.}
        default: *error
  /v1/me/keys:
    get:
      operationId: listPersonalKeys
      tags: [me]
      summary: List the caller's valid personal keys, the newest first.
      responses:
        "200":
          description: The keys, without their secrets.
          content: {application/json: {schema: {$ref: "#/components/schemas/PersonalKeys"}}}
        default: *error
    post:
      operationId: createPersonalKey
      tags: [me]
      summary: Create a key that reads and sets only the caller's presence.
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewPersonalKey"}}}}
      responses:
        "201": {description: The key. Only this answer has its secret., content: {application/json: {schema: {$ref: "#/components/schemas/PersonalKey"}}}}
        default: *error
  /v1/me/keys/{id}:
    delete:
      operationId: revokePersonalKey
      tags: [me]
      summary: Revoke one of the caller's keys.
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      responses:
        "204": {description: The key is revoked.}
        default: *error
  /v1/users/{user}:
    delete:
      operationId: eraseUser
      tags: [tenant]
      summary: Erase all that is stored of a user.
      parameters: *userWrite
      responses:
        "200": {description: The user is erased., content: {application/json: {schema: {$ref: "#/components/schemas/EraseReport"}}}}
        default: *error
  /v1/users/{user}/withdraw:
    post:
      operationId: withdrawTokens
      tags: [tenant]
      summary: Refuse a user's earlier tokens and close their connections. A token that is signed after the answer works.
      parameters:
        - &pathUser {name: user, in: path, required: true, schema: {type: string}}
        - {name: issuedBefore, in: query, description: "The time by the clock that signs the tokens. The default is the node's present time.", schema: {type: string}}
      responses: &userTokens
        "200": {description: The tokens are refused., content: {application/json: {schema: {$ref: "#/components/schemas/UserTokensReport"}}}}
        default: *error
  /v1/users/{user}/revoke:
    post:
      operationId: revokeUser
      tags: [tenant]
      summary: Refuse all of a user's tokens, until an operator lifts that.
      parameters: [*pathUser, *sentAt]
      responses: *userTokens
  /v1/tenant/suspend:
    post:
      operationId: suspendTenant
      tags: [tenant]
      summary: Refuse all tokens and keys of the application's tenant, and close its connections.
      parameters: [*sentAt]
      responses: &tenantLife
        "200": {description: The tenant's state., content: {application/json: {schema: {$ref: "#/components/schemas/TenantLifeReport"}}}}
        default: *error
  /v1/tenant/resume:
    post:
      operationId: resumeTenant
      tags: [tenant]
      summary: End the tenant's suspension.
      parameters: [*sentAt]
      responses: *tenantLife
  /v1/tenant:
    delete:
      operationId: eraseTenant
      tags: [tenant]
      summary: Suspend the tenant, and erase its users, groups and name. Nodes that are away follow by themselves.
      parameters: [*sentAt]
      responses: *tenantLife
  /admin/v1/tenants/{tenant}/policy:
    get:
      operationId: getPolicy
      tags: [tenant]
      summary: Read the tenant's policy. Both listeners serve this route.
      parameters: [&tenant {name: tenant, in: path, required: true, description: The GUID or name of the token's tenant., schema: {type: string}}]
      responses: &policy
        "200":
          description: The policy as stored.
          headers: {ETag: {description: "The version, for If-Match.", schema: {type: string}}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Policy"}}}
        default: *error
    put:
      operationId: setPolicy
      tags: [tenant]
      summary: Replace the tenant's policy. Missing fields are those of the default policy. If that would reveal more, the request is refused.
      parameters:
        - *tenant
        - {name: If-Match, in: header, description: The ETag that the stored policy must still have., schema: {type: string}}
        - *sentAt
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Policy"}}}}
      responses: *policy
  /v1/company:
    get:
      operationId: getCompany
      tags: [directory]
      summary: Read the name, logo and chat link of the caller's tenant.
      description: Without a token, a node with one tenant returns its name and logo, and a node with several returns no field.
      security: [{accessToken: []}, {}]
      parameters: [{name: If-None-Match, in: header, schema: {type: string}}]
      responses:
        "200":
          description: The company.
          headers: {ETag: {schema: {type: string}}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Company"}}}
        "304": {description: The company has not changed.}
        default: *error
  /v1/time:
    get:
      operationId: getTime
      tags: [node]
      summary: Read the cluster's time. Both listeners serve this route.
      security: []
      responses:
        "200": {description: The time., content: {application/json: {schema: {$ref: "#/components/schemas/ClusterTime"}}}}
        default: *error
  /livez:
    get:
      operationId: getLiveness
      tags: [node]
      summary: Check that the process answers. Both listeners serve this route.
      security: []
      responses:
        "200": {description: The process answers., content: &health {application/json: {schema: {$ref: "#/components/schemas/Health"}}}}
  /readyz:
    get:
      operationId: getReadiness
      tags: [node]
      summary: Check that the node should get traffic. Both listeners serve this route.
      security: []
      responses:
        "200": {description: The node is ready., content: *health}
        "503": {description: The node is not ready., content: *health}
  /v1/openapi.json:
    get:
      operationId: getOpenApi
      tags: [node]
      summary: Get this document.
      security: []
      responses: &document
        "200": {description: The document., content: {application/json: {schema: {type: object}}}}
  /v1/frames.schema.json:
    get:
      operationId: getFrameSchema
      tags: [node]
      summary: Get the frames of the WebSocket as a JSON Schema of their own.
      security: []
      responses: *document
  /dev/token:
    get:
      operationId: getDevelopmentToken
      tags: [node]
      summary: Get a token of a demo user or of the demo application. Only a node in development mode serves this route.
      security: []
      parameters:
        - {name: user, in: query, description: "A demo user, such as alice. Give either user or app.", schema: {type: string}}
        - {name: app, in: query, schema: {type: integer, enum: [1]}}
        - {name: tenant, in: query, description: The GUID of the application's tenant., schema: {type: string}}
      responses:
        "200": {description: The token., content: {application/json: {schema: {$ref: "#/components/schemas/DevelopmentToken"}}}}
        "404": {description: The node is not in development mode., content: &errorBody {application/json: {schema: {$ref: "#/components/schemas/ErrorResponse"}}}}
        default: {description: The request is refused., content: {application/json: {schema: {$ref: "#/components/schemas/OAuthError"}}}}
components:
  securitySchemes:
    accessToken: {type: http, scheme: bearer, bearerFormat: JWT, description: An access token of a configured issuer. It decides tenant and user. An API key is sent in the same way.}
    adminToken: {type: http, scheme: bearer, description: A token of the node's --admin-token-file or the one in the file local-token of its data directory.}
    ticket: {type: apiKey, in: query, name: ticket, description: A ticket from /v1/ticket.}
  parameters:
    SentAt:
      name: Rollcall-Sent-At
      in: header
      description: The cluster's time at which the write was sent. A delayed write then cannot replace a later one.
      schema: {$ref: "#/components/schemas/Microseconds"}
    # The build adds the next three to the operations that read them.
    Tenant:
      name: Rollcall-Tenant
      in: header
      description: The name or GUID of the tenant in which a key for all tenants acts. Any other caller may name only its own.
      schema: {type: string}
    RequestId: {name: client-request-id, in: header, description: The caller's own id of the request. The answer repeats it., schema: {type: string}}
    TraceParent: {name: traceparent, in: header, description: The W3C trace context that the node's spans continue., schema: {type: string}}
    Viewer: {name: viewer, in: query, description: Also explain what this user sees., schema: {type: string}}
    At: {name: at, in: query, description: "A time, such as 2026-11-22T09:00:00Z or 10m ago. The default is now.", schema: {type: string}}
    If: {name: if, in: query, description: "Suppositions, as for rollcall explain --if.", schema: {type: array, maxItems: 16, items: {type: string}}}
    TimeZone: {name: tz, in: query, description: The time zone of the sentences. The default is UTC., schema: {type: string}}
    Offsets: {name: offsets, in: query, description: "A zone without a name, such as 7200,1792890000:3600.", schema: {type: string}}
  responses:
    Error:
      description: The request is refused, or has failed.
      headers: {Retry-After: {description: "Seconds to wait, if waiting helps.", schema: {type: integer}}}
      content: *errorBody
    HeadersTooLarge: # the build adds it to every operation
      description: The request has too many header fields (JSON), or its URL and header are too long (plain text).
      content: {<<: [*errorBody, *text]}
