package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/discovery"
)

// dataFlags are the flags that get, put, del and incr share.
type dataFlags struct {
	addr     nodeAddress
	database int
	timeout  time.Duration
	asJSON   bool
	tracing
	reading
}

// register adds the flags that get, put, del and incr share. It also makes the command warn about a misspelled
// $KATAKV_ADDR, which would otherwise silently send the request to the default node.
func (f *dataFlags) register(cmd *cobra.Command) {
	f.registerUntraced(cmd)
	f.tracing.register(cmd)
}

// registerUntraced is register for a command that has no request trace.
func (f *dataFlags) registerUntraced(cmd *cobra.Command) {
	f.addr.add(cmd, discovery.Plain)
	f.addr.given = os.Getenv(config.EnvName(addrVariable))
	cmd.Flags().Lookup("addr").Usage += " [$KATAKV_ADDR]"
	cmd.Flags().IntVar(&f.database, "database", 0, "database number, 0 to 15")
	cmd.Flags().DurationVar(&f.timeout, "timeout", client.DefaultTimeout, "request timeout")
	positive(cmd.Flags(), "timeout")
	addJSONFlag(cmd, &f.asJSON)
	addAccess(cmd)
	cmd.PreRun = func(cmd *cobra.Command, _ []string) {
		warnOfStrays(cmd.ErrOrStderr(), func(s config.Stray) bool { return s.Near == config.EnvName(addrVariable) })
	}
}

// do sends one command over a new connection.
func (f *dataFlags) do(ctx context.Context, args ...any) (client.Value, error) {
	conn, err := f.connect(ctx)
	if err != nil {
		return client.Value{}, err
	}
	defer conn.Close()
	return f.send(ctx, conn, args...)
}

// connect returns a connection with the consistency and the database that the flags choose. The caller closes it.
func (f *dataFlags) connect(ctx context.Context) (*client.Conn, error) {
	conn, err := client.Dial(ctx, f.addr.get(), clientOptions(ctx, f.timeout))
	// An error reply, as for a wrong password, proves that a node is running, so the advice below would mislead.
	if _, refused := errors.AsType[*client.ReplyError](err); refused {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w; start your node ('katakv serve') or a local cluster ('katakv up'), "+
			"or name a running node with --addr", err)
	}
	err = f.choose(ctx, conn)
	if err == nil && f.database != 0 {
		if _, err = conn.Do(ctx, "SELECT", f.database); err != nil {
			err = fmt.Errorf("choose database %d: %w", f.database, err)
		}
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// openClient returns a client for a command that outlasts failures of nodes. The caller closes it.
func (f *dataFlags) openClient(ctx context.Context) (*client.Client, error) {
	addresses, answered := f.addr.forClient(ctx)
	if !answered {
		conn, err := f.connect(ctx) // it explains a wrong address at once
		if err != nil {
			return nil, err
		}
		_ = conn.Close()
	}
	settings := targetConfig(ctx, addresses)
	settings.CallTimeout = min(f.timeout, client.MaxCallTimeout)
	if f.database != 0 {
		settings.Options = []client.Option{client.Database(f.database)}
	}
	c, err := client.Open(ctx, *settings)
	if errors.Is(err, &katakv.Error{Code: katakv.CodeNoPermission}) { // a plain port needs none for CLUSTER
		settings.Addresses = []string{f.addr.get()}
		return client.Open(ctx, *settings)
	}
	return c, err
}

// send sends one command over conn, and shows its request trace (journey) if the flags ask for that. It does not follow
// MOVED: a redirect means that --addr names a cluster port, so the error advises the plain port, which serves any key.
func (f *dataFlags) send(ctx context.Context, conn *client.Conn, args ...any) (client.Value, error) {
	if f.wanted() {
		return f.sendTraced(ctx, conn, f.asJSON, args)
	}
	value, err := conn.Do(ctx, args...)
	var refused *client.ReplyError
	if errors.As(err, &refused) && refused.Prefix == "MOVED" {
		err = fmt.Errorf("%s is a cluster port, which answers only for the keys that its node leads: "+
			"name the plain port with --addr (%w)",
			f.addr.get(), err)
	}
	return value, err
}

// write sends one write command over a new connection. After a connection error it adds to the message whether the
// write may have been applied, so that the user knows if repeating it is safe. An error reply of the node says that
// itself, and errNotShown means that the command was answered.
func (f *dataFlags) write(ctx context.Context, args ...any) (client.Value, error) {
	value, err := f.do(ctx, args...)
	var answered *client.ReplyError
	if err == nil || errors.As(err, &answered) || errors.Is(err, errNotShown) {
		return value, err
	}
	if client.OutcomeOf(err) == katakv.OutcomeUnknown {
		return value, fmt.Errorf("%w (the write may or may not have been applied)", err)
	}
	return value, fmt.Errorf("%w (the write was not applied)", err)
}

// answer prints the result of a write: the reply, or with --json fields.
func (f *dataFlags) answer(w io.Writer, reply client.Value, fields map[string]any) error {
	if f.asJSON {
		return writeJSON(w, f.addJourney(fields))
	}
	_, err := fmt.Fprintln(w, reply.Text())
	return err
}

// jsonBytes adds value to a JSON object: under name if it is valid UTF-8, else in base64 under name + "Base64".
func jsonBytes(object map[string]any, name string, value []byte) {
	if utf8.Valid(value) {
		object[name] = string(value)
		return
	}
	object[name+"Base64"] = value // encoding/json writes []byte as base64
}
