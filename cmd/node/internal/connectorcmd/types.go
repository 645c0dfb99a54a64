package connectorcmd

import (
	"rollcall/internal/connectors"
	"rollcall/internal/connectors/calendars/caldav"
	"rollcall/internal/connectors/calendars/google"
	"rollcall/internal/connectors/calendars/links"
	"rollcall/internal/connectors/calendars/microsoft"
	"rollcall/internal/connectors/sip"
	"rollcall/internal/connectors/teams"
)

// connectorTypes are the values that the setting "type" of a connector can have.
var connectorTypes = []connectors.Type{
	// Keep the types in the order of docs/connectors.md.
	links.Type,
	caldav.Type,
	microsoft.Type,
	google.Type,
	sip.Type,
	teams.Type,
}
