package main

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/keyrange"
)

// watchFlags are the flags of watch.
type watchFlags struct {
	dataFlags
	keysOnly bool
}

func newWatchCommand() *cobra.Command {
	var f watchFlags
	cmd := &cobra.Command{
		Use:   "watch [KEY]",
		Short: "Print a key or a range, and then its changes",
		Long: `Print the present records of a key or range, the line "synced", and then each change, until interrupted.
A line has "set" or "deleted", the key and the value, divided by tabs. With --json, it is an object as in an HTTP watch.

A key that changes quickly may skip versions. After a failure, the watch continues with what has changed meanwhile.
To outlast the failure of a node, give --addr a cluster port, or several plain ports.`,
		Example: `  katakv watch config/log-level
  katakv watch --prefix config/ --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: f.run,
	}
	f.registerUntraced(cmd)
	cmd.Flags().String("prefix", "", "watch the keys with this prefix")
	addBoundFlags(cmd)
	cmd.Flags().BoolVar(&f.keysOnly, "keys-only", false, "leave out the values")
	return cmd
}

func (f *watchFlags) run(cmd *cobra.Command, args []string) error {
	keys, err := f.watched(cmd, args)
	if err != nil {
		return err
	}
	c, err := f.openClient(cmd.Context())
	if err != nil {
		return err
	}
	defer c.Close()
	for event, err := range c.Watch(cmd.Context(), keys) {
		switch {
		case cmd.Context().Err() != nil:
			return nil
		case err != nil:
		case event.Kind == client.EventInterrupted:
			_, err = fmt.Fprintf(cmd.ErrOrStderr(), "katakv: %v; reconnecting\n", event.Cause)
		default:
			err = f.print(cmd.OutOrStdout(), &event)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *watchFlags) watched(cmd *cobra.Command, args []string) (client.Range, error) {
	keys := keyrange.Range{Prefix: keyFlag(cmd, "prefix"), From: keyFlag(cmd, "from"), To: keyFlag(cmd, "to")}
	hasRange := keys.Prefix != nil || keys.From != nil || keys.To != nil
	if hasRange == (len(args) > 0) {
		return client.Range{}, usagef("name either a key, or a range with --prefix, --from or --to")
	}
	if !hasRange {
		keys = keyrange.OfKey([]byte(args[0]))
	}
	r := client.Prefix(string(keys.Prefix)).From(string(keys.From))
	if keys.To != nil {
		r = r.To(string(keys.To))
	}
	if f.keysOnly {
		r = r.KeysOnly()
	}
	return r, nil
}

func (f *watchFlags) print(w io.Writer, event *client.Event) error {
	if !f.asJSON {
		_, err := io.WriteString(w, event.Kind.String()+f.line(event))
		return err
	}
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(eventObject(event))
}

// line returns what follows the kind of an event.
func (f *watchFlags) line(event *client.Event) string {
	switch event.Kind {
	case client.EventSet:
		return "\t" + listedLine(new(listedRecord(&event.Entry)), !f.keysOnly)
	case client.EventDeleted:
		return "\t" + quoted([]byte(event.Key)) + "\n"
	default:
		return "\n"
	}
}

// eventObject returns an event with the fields of an HTTP watch.
func eventObject(event *client.Event) map[string]any {
	object := map[string]any{}
	switch event.Kind {
	case client.EventSet:
		object = listedObject(new(listedRecord(&event.Entry)))
	case client.EventDeleted:
		jsonBytes(object, "key", []byte(event.Key))
	default:
	}
	object["event"] = event.Kind.String()
	return object
}

// listedRecord returns an entry in the form that listings print.
func listedRecord(e *client.Entry) keyrange.Record {
	r := keyrange.Record{Key: []byte(e.Key), Revision: e.Revision, Size: e.Size, Value: e.Value}
	if e.Type != "string" {
		r.Type = e.Type
	}
	if !e.ExpiresAt.IsZero() {
		r.ExpireAt = e.ExpiresAt.UnixMilli()
	}
	return r
}
