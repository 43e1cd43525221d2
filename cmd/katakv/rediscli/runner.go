package rediscli

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/tlsconfig"
)

// maxRedirects ends a loop of redirections, which a cluster may produce during a failover.
const maxRedirects = 16

// errReported ends the program with exit code 1. Its cause has been printed.
var errReported = errors.New("failed")

// Process is the environment in which the program runs.
type Process struct {
	Name    string // redis-cli or valkey-cli
	Version string

	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// StdinIsTerminal enables the prompt, and StdoutIsTerminal formatted replies.
	StdinIsTerminal, StdoutIsTerminal bool

	Getenv func(name string) string
	// NodeTLS are the TLS files of the node in the same container, if it has any.
	NodeTLS tlsconfig.Files
	// FindNode returns the port and password of a node in the same container, if it is not at Redis's port. It is only
	// called if the command line names no server, and may be nil.
	FindNode func() (port, password string)
}

// Run is the main function of the redis-cli substitute. It runs the command in args, or else the commands on standard
// input, and returns the exit code: 1 after a failure, or if ctx ends first.
func Run(ctx context.Context, p Process, args []string) int {
	r := &runner{Process: p, options: options{raw: !p.StdoutIsTerminal}}
	done := make(chan error, 1)
	go func() { done <- r.run(args) }() // a read from standard input cannot be canceled
	select {
	case err := <-done:
		if err == nil {
			return 0
		}
		if !errors.Is(err, errReported) {
			r.warnf("%v", err)
		}
	case <-ctx.Done():
	}
	return 1
}

// runner is the state of one run.
type runner struct {
	Process
	options
	tlsConfig *tls.Config
	conn      *conn // nil: not connected
}

// run parses the command line of redis-cli, and runs the mode that it selects: help, version, --scan, --rdb, commands
// from standard input, or the command in the arguments.
func (r *runner) run(args []string) (err error) {
	flags := r.flags()
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		_, _ = fmt.Fprintf(r.Stdout, "Usage: %s [OPTIONS] [COMMAND [ARG ...]]\n"+
			"KataKV's substitute for %[1]s. Without a command, it reads commands from standard input.\n", r.Name)
		flags.SetOutput(r.Stdout)
		flags.PrintDefaults()
		return nil
	case err != nil:
		return fmt.Errorf("%w\nThis is KataKV's substitute for %s: --help lists its options", err, r.Name)
	case r.urlErr != nil:
		return fmt.Errorf("invalid value for -u: %w", r.urlErr)
	case r.version:
		_, err = fmt.Fprintln(r.Stdout, r.Name, r.Version)
		return err
	}
	r.choosePassword()
	if r.FindNode != nil && !namesServer(flags) {
		r.useNode(r.FindNode())
	}
	if r.tlsConfig, err = r.readTLSConfig(r.NodeTLS); err != nil {
		return err
	}
	defer r.disconnect()
	command := flags.Args()
	switch {
	case r.scan:
		return r.listKeys()
	case r.rdbFile != "":
		return r.fetchRDB()
	case len(command) == 0:
		return r.readCommands()
	case r.lastArgFromStdin:
		last, err := io.ReadAll(r.Stdin)
		if err != nil {
			return fmt.Errorf("read standard input: %w", err)
		}
		command = append(command, string(last))
	}
	return r.repeatCommand(command, r.repeat)
}

// choosePassword takes the password from the environment if the command line has none. The variable that matches the
// program's name, redis-cli or valkey-cli, takes precedence. For a password on the command line, it prints the
// original's warning.
func (r *runner) choosePassword() {
	if r.hasPassword && !r.noAuthWarning {
		r.warnf("Warning: Using a password with '-a' or '-u' option on the command line interface may not be safe.")
	}
	variables := []string{"REDISCLI_AUTH", "VALKEYCLI_AUTH"}
	if r.Name == "valkey-cli" {
		slices.Reverse(variables)
	}
	for _, name := range variables {
		if password := r.Getenv(name); password != "" && !r.hasPassword {
			r.password, r.hasPassword = password, true
		}
	}
}

// namesServer reports whether the parsed command line says where to connect.
func namesServer(flags *flag.FlagSet) (named bool) {
	flags.Visit(func(f *flag.Flag) { named = named || slices.Contains([]string{"h", "p", "s", "u"}, f.Name) })
	return named
}

// useNode takes the port and password of the node in the same container, unless they are empty. Credentials from the
// command line or the environment take precedence.
func (r *runner) useNode(port, password string) {
	r.port = cmp.Or(port, r.port)
	if password != "" && !r.hasPassword && r.user == "" {
		r.password, r.hasPassword = password, true
	}
}

// readCommands runs each line of standard input as a command, until quit, exit or the end of the input. As in
// redis-cli, a leading number repeats the command. Failed commands do not affect the exit code, even with -e.
func (r *runner) readCommands() error {
	r.failOnError = false
	_ = r.connect() // each command tries again
	in := bufio.NewReader(r.Stdin)
	for {
		r.prompt()
		line, err := in.ReadBytes('\n')
		words, ok := resp.SplitLine(line)
		var command []string
		for _, word := range words {
			command = append(command, string(word))
		}
		switch {
		case !ok:
			_, _ = fmt.Fprintln(r.Stdout, "Invalid argument(s)")
		case is(command, "quit"), is(command, "exit"):
			return nil
		case len(command) > 0:
			times := 1
			if n, err := strconv.Atoi(command[0]); err == nil && n > 0 && len(command) > 1 {
				times, command = n, command[1:]
			}
			_ = r.repeatCommand(command, times)
		}
		// The read error is checked last, so that a final line without a newline still runs.
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read standard input: %w", err)
		}
	}
}

// prompt prints redis-cli's prompt, such as "127.0.0.1:6379[2]> ", if standard input is a terminal.
func (r *runner) prompt() {
	if !r.StdinIsTerminal {
		return
	}
	_, prompt := r.endpoint()
	if r.conn == nil {
		prompt = "not connected"
	} else if r.database != 0 {
		prompt += fmt.Sprintf("[%d]", r.database)
	}
	_, _ = fmt.Fprint(r.Stdout, prompt, "> ")
}

// repeatCommand runs a command and prints its reply, forever if times is negative.
func (r *runner) repeatCommand(command []string, times int) error {
	for i := 0; i != times; i++ {
		if i > 0 {
			time.Sleep(seconds(r.intervalSeconds))
		}
		if err := r.runCommand(command); err != nil {
			return err
		}
	}
	return nil
}

// runCommand sends one command and prints its reply. An error reply is a failure only with -e. It remembers a
// successful SELECT or AUTH for reconnects, and after a subscription or MONITOR it prints messages until the connection
// ends.
func (r *runner) runCommand(command []string) error {
	reply, err := r.send(command...)
	switch {
	// A successful SHUTDOWN has no reply: the server closes the connection.
	case errors.Is(err, io.EOF) && is(command, "shutdown"):
		return nil
	case err != nil:
		return r.report(err)
	case reply.Kind == resp.KindError && r.failOnError:
		r.warnf("%s", reply.Bytes)
		return errReported
	}
	r.print(command, reply)
	if reply.Kind == resp.KindError {
		return nil
	}
	switch strings.ToLower(command[0]) {
	case "select": // a new connection must have the same database and user
		r.database, _ = strconv.Atoi(command[len(command)-1])
	case "auth":
		r.user, r.password, r.hasPassword = "", command[len(command)-1], true
		if len(command) > 2 {
			r.user = command[1]
		}
	case "subscribe", "psubscribe", "ssubscribe", "monitor":
		return r.printMessages(command)
	}
	return nil
}

// printMessages prints what the server sends, until the connection ends.
func (r *runner) printMessages(command []string) error {
	for {
		message, err := r.conn.receive()
		if err != nil {
			r.disconnect()
			return r.report(err)
		}
		r.print(command, message)
	}
}

// listKeys implements --scan: it prints all keys that match the pattern, and repeats SCAN until the cursor is 0 again.
func (r *runner) listKeys() error {
	for cursor := "0"; ; {
		command := []string{"SCAN", cursor, "MATCH", r.pattern, "COUNT", strconv.Itoa(r.count)}
		reply, err := r.send(command...)
		if err != nil {
			return r.report(err)
		}
		if len(reply.Elems) != 2 {
			return fmt.Errorf("SCAN error: %s", reply.Bytes)
		}
		for _, key := range reply.Elems[1].Elems {
			r.print(command, key)
		}
		if cursor = string(reply.Elems[0].Bytes); cursor == "0" {
			return nil
		}
	}
}

// send returns the reply to a command. It connects if necessary, and follows redirections with -c.
func (r *runner) send(command ...string) (resp.Value, error) {
	for redirects := 0; ; redirects++ {
		if err := r.connect(); err != nil {
			return resp.Value{}, err
		}
		reply, err := r.conn.do(command...)
		if err != nil {
			r.disconnect()
			return reply, err
		}
		if !r.followRedirects || redirects == maxRedirects || !r.redirect(reply) {
			return reply, nil
		}
	}
}

// redirect handles the cluster redirection "MOVED SLOT HOST:PORT": it disconnects, so that the next attempt connects to
// that address. It returns false for any other reply.
func (r *runner) redirect(reply resp.Value) bool {
	if reply.Kind != resp.KindError || !bytes.HasPrefix(reply.Bytes, []byte("MOVED ")) {
		return false
	}
	host, port, err := net.SplitHostPort(string(reply.Bytes[bytes.LastIndexByte(reply.Bytes, ' ')+1:]))
	if err != nil {
		return false
	}
	r.disconnect()
	r.host, r.port, r.socket = host, port, ""
	return true
}

// connect opens a connection unless there is one. If the server rejects the password or the database, it warns and
// keeps the connection, as the original does: the command then gets its own error reply.
func (r *runner) connect() (err error) {
	if r.conn != nil {
		return nil
	}
	if r.conn, err = dial(&r.options, r.tlsConfig); err != nil {
		_, address := r.endpoint()
		r.warnf("Could not connect to Redis at %s: %s", address, describe(err))
		return errReported
	}
	for _, step := range r.handshake() {
		reply, err := r.conn.do(step.command...)
		if err != nil {
			r.disconnect()
			return r.report(err)
		}
		if reply.Kind == resp.KindError {
			r.warnf("%s failed: %s", step.name, reply.Bytes)
			break
		}
	}
	return nil
}

// step is a command that prepares a connection. Its name appears in messages, so it has no password.
type step struct {
	name    string
	command []string
}

// handshake returns the commands that prepare each new connection: AUTH, SELECT and HELLO 3, as far as the options call
// for them. AUTH comes first, because the others need an authenticated connection.
func (o *options) handshake() (steps []step) {
	if o.hasPassword && o.user != "" {
		steps = append(steps, step{"AUTH", []string{"AUTH", o.user, o.password}})
	} else if o.hasPassword {
		steps = append(steps, step{"AUTH", []string{"AUTH", o.password}})
	}
	if database := strconv.Itoa(o.database); o.database != 0 {
		steps = append(steps, step{"SELECT " + database, []string{"SELECT", database}})
	}
	if o.resp3 {
		steps = append(steps, step{"HELLO 3", []string{"HELLO", "3"}})
	}
	return steps
}

func (r *runner) disconnect() {
	if r.conn != nil {
		_ = r.conn.Close()
		r.conn = nil
	}
}

// reports are the commands whose reply is text for people. It is printed as it is, also on a terminal.
var reports = [][]string{
	{"info"},
	{"lolwut"},
	{"client", "list"},
	{"client", "info"},
	{"cluster", "nodes"},
	{"cluster", "info"},
	{"memory", "doctor"},
	{"latency", "doctor"},
}

// print writes a reply to standard output as redis-cli does: raw or formatted for a terminal. Text reports, such as
// INFO, are always printed unchanged, because quoting would escape their line breaks.
func (r *runner) print(command []string, reply resp.Value) {
	var text []byte
	switch {
	case slices.ContainsFunc(reports, func(name []string) bool { return is(command, name...) }):
		text = appendRaw(nil, reply)
	case r.raw:
		text = append(appendRaw(nil, reply), '\n')
	default:
		text = append(appendFormatted(nil, reply, ""), '\n')
	}
	_, _ = r.Stdout.Write(text) // SIGPIPE ends the process if nobody reads
}

// report prints a connection error, unless that has been done, and returns errReported.
func (r *runner) report(err error) error {
	if !errors.Is(err, errReported) {
		r.warnf("Error: %s", describe(err))
	}
	return errReported
}

func (r *runner) warnf(format string, args ...any) {
	_, _ = fmt.Fprintf(r.Stderr, format+"\n", args...)
}

// is reports whether a command begins with these words, in any case.
func is(command []string, words ...string) bool {
	return len(command) >= len(words) && slices.EqualFunc(command[:len(words)], words, strings.EqualFold)
}
