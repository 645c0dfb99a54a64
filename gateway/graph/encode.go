package graph

import (
	"encoding/json"
	"slices"
	"strconv"

	"rollcall/internal/jsonout"
)

// encode returns the same as json.Marshal, but is several times faster for a collection of presences. The result may be
// in buffer.
func encode(body any, buffer *jsonout.Buffer) ([]byte, error) {
	c, _ := body.(collection)
	isOther := func(entity any) bool {
		_, is := entity.(*resource)
		return !is
	}
	if len(c.Value) == 0 || slices.ContainsFunc(c.Value, isOther) {
		return json.Marshal(body)
	}
	b := jsonout.String(buffer.Bytes, `{"@odata.context":`, c.Context)
	if c.Count != nil {
		b = strconv.AppendInt(append(b, `,"@odata.count":`...), int64(*c.Count), 10)
	}
	b = jsonout.Optional(b, `,"@odata.nextLink":`, c.Next)
	b = append(b, `,"value":[`...)
	for i, entity := range c.Value {
		if i > 0 {
			b = append(b, ',')
		}
		b = entity.(*resource).appendJSON(b)
	}
	buffer.Bytes = append(b, "]}"...)
	return buffer.Bytes, nil
}

func (r *resource) appendJSON(b []byte) []byte {
	b = append(b, '{')
	if r.Context != "" {
		b = append(jsonout.String(b, `"@odata.context":`, r.Context), ',')
	}
	b = jsonout.String(b, `"id":`, r.ID)
	b = jsonout.String(b, `,"availability":`, r.Availability)
	b = jsonout.String(b, `,"activity":`, r.Activity)
	b = jsonout.Nullable(b, `,"outOfOfficeSettings":{"message":`, r.OutOfOffice.Message)
	b = strconv.AppendBool(append(b, `,"isOutOfOffice":`...), r.OutOfOffice.Is)
	b = r.StatusMessage.appendJSON(append(b, `},"statusMessage":`...))
	b = jsonout.String(b, `,"workLocation":{"workLocationType":`, r.WorkLocation.Type)
	b = jsonout.String(b, `,"source":`, r.WorkLocation.Source)
	b = jsonout.Nullable(b, `,"placeId":`, r.WorkLocation.Place)
	b = jsonout.Nullable(b, `},"sequenceNumber":`, r.Sequence)
	return append(b, '}')
}

func (m *statusMessage) appendJSON(b []byte) []byte {
	if m == nil {
		return append(b, "null"...)
	}
	b = jsonout.String(b, `{"message":{"content":`, m.Message.Content)
	b = jsonout.String(b, `,"contentType":`, m.Message.Type)
	b = append(b, '}')
	if m.Expiry != nil {
		b = jsonout.String(b, `,"expiryDateTime":{"dateTime":`, m.Expiry.DateTime)
		b = jsonout.String(b, `,"timeZone":`, m.Expiry.TimeZone)
		b = append(b, '}')
	}
	b = jsonout.Optional(b, `,"publishedDateTime":`, m.Published)
	return append(b, '}')
}
