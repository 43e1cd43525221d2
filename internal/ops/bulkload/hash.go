package bulkload

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/katakv/katakv/client"
)

var errListingAsHash = errors.New("a listing contains string values, not records: load it without --hash")

// field is a field of a hash.
type field struct{ name, value string }

// hashFields returns the members of a JSON object in their order. Strings are unquoted, nulls are omitted, and other
// values keep their JSON text.
func hashFields(object []byte) ([]field, error) {
	var fields []field
	decoder := json.NewDecoder(bytes.NewReader(object))
	_, err := decoder.Token() // the opening brace
	for err == nil && decoder.More() {
		var raw json.RawMessage
		name, nameErr := decoder.Token()
		if err = cmp.Or(nameErr, decoder.Decode(&raw)); err != nil || string(raw) == "null" {
			continue
		}
		f := field{fmt.Sprint(name), string(raw)}
		if raw[0] == '"' {
			err = json.Unmarshal(raw, &f.value)
		}
		fields = append(fields, f)
	}
	return fields, err
}

// sendHash replaces the key atomically, as SET does. HSET alone would keep old fields, and fail on another type.
func sendHash(conn *client.Conn, r record) error {
	hset := append(make([]any, 0, 2+2*len(r.fields)), "HSET", r.key)
	for _, f := range r.fields {
		hset = append(hset, f.name, f.value)
	}
	return cmp.Or(conn.Send("MULTI"), conn.Send("DEL", r.key), conn.Send(hset...), conn.Send("EXEC"))
}

// describeHash says how the reply to HGETALL differs from fields, or returns "".
func describeHash(fields []field, reply []client.Value) string {
	want := make(map[string]string, len(fields))
	for _, f := range fields {
		want[f.name] = f.value
	}
	for i := 0; i+1 < len(reply); i += 2 {
		name, got := reply[i].Text(), reply[i+1].Bytes
		switch value, ok := want[name]; {
		case !ok:
			return fmt.Sprintf("unexpected field %q", name)
		case value != string(got):
			return fmt.Sprintf("field %q has %s", name, describe([]byte(value), got))
		}
	}
	if len(reply) != 2*len(want) {
		return fmt.Sprintf("%d fields instead of %d", len(reply)/2, len(want))
	}
	return ""
}
