package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// upTimeout bounds how long a local cluster may take to start and to elect its leaders.
	upTimeout = 2 * time.Minute

	defaultUpDir = "./katakv-data"

	// defaultFirstPort leaves free the default ports of 'katakv serve', which are 7100, 7200, 7300 and 7400.
	defaultFirstPort = 7101
	firstPortFlag    = "first-port"
)

type upFlags struct {
	options   localcluster.Options
	settings  settingsFlags
	serveArgs string
	secured   bool
	access    accessFlags
	asJSON    bool
}

func newUpCommand() *cobra.Command {
	var f upFlags
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Run a local cluster",
		Long: `Run a local cluster with one process per node. The first run creates it in the --data directory.
Later runs resume it with the same data and ports, and add nodes if --nodes is higher. Ctrl-C stops
all nodes.

Node 1 listens on 7101 (peer), 7201 (Redis Cluster), 7301 (standalone Redis), 7401 (HTTP) and 7501
(Sentinel, master name mymaster). Node 2 uses 7102, 7202 and so on. If a port is in use, other ports
are chosen and printed. --first-port 8101 requires 8101, 8201, 8301 and 8401 upward. --first-port 0
and --json use any free ports.

Environment settings such as KATAKV_MEMORY apply to all nodes, except for addresses and TLS.
KATAKV_PASSWORD or --password-file sets the cluster's password, unless --user names another user.

To try a failover, kill one of the printed process ids. The node stays down unless you pass
--restart. The "args" field of --json has the command line to start it manually. A hung node that
sentinel-watchdog has killed is always restarted.`,
		Example: `  katakv up
  katakv up --nodes 5 --data /tmp/five
  katakv up --tls
  katakv up --serve-args "--memory 1GiB --cores 2"`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			// With --json standard output has only the line for scripts.
			progress := cmd.OutOrStdout()
			if f.asJSON {
				progress = cmd.ErrOrStderr()
			}
			f.choosePorts(cmd.Flags().Changed(firstPortFlag))
			// The nodes warn as well, but only in their log files.
			warnOfStrays(cmd.ErrOrStderr(), func(config.Stray) bool { return true })
			return f.run(cmd.Context(), cmd.OutOrStdout(), progress)
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.IntVar(&f.options.Nodes, "nodes", 0, "number of nodes (default 3)")
	positive(flags, "nodes")
	f.settings.add(flags)
	flags.StringVar(&f.options.Dir, "data", defaultUpDir, "data directory for all nodes")
	flags.IntVar(&f.options.FirstPort, firstPortFlag, defaultFirstPort,
		"peer port of node 1 in a new cluster; the others follow")
	flags.BoolVar(&f.options.Restart, "restart", false, "restart nodes that exit")
	flags.BoolVar(&f.secured, "tls", false,
		"enable TLS, with a CA generated in the data directory")
	f.access.addUser(cmd)
	flags.StringVar(&f.serveArgs, "serve-args", "",
		"extra arguments for each 'katakv serve', separated by spaces")
	flags.BoolVar(&f.asJSON, "json", false, "print one line of JSON when every shard has a leader")
	return cmd
}

// choosePorts decides what happens if ports are taken. With --first-port the command fails, otherwise it takes other
// ports. With --json and no --first-port it takes any free ports: scripts read them from the output, and several
// scripts may run at a time.
func (f *upFlags) choosePorts(chosen bool) {
	f.options.RequirePorts = chosen && f.options.FirstPort != 0
	if f.asJSON && !chosen {
		f.options.FirstPort = 0
	}
}

// run runs 'katakv up': it creates or resumes a local cluster with one process per node, waits until every shard has a
// leader, and prints the addresses. It then reports events until ctx ends, and stops the nodes. The addresses go to
// stdout, and all other messages to progress.
func (f *upFlags) run(ctx context.Context, stdout, progress io.Writer) error {
	settings, err := f.settings.check()
	if err != nil {
		return err
	}
	if f.options.FirstPort < 0 {
		return usagef("%s: use a port from 1 to 65535, or 0 for any free ports", firstPortFlag)
	}
	f.options.SetCluster(settings)
	f.options.Sentinel, f.options.RestartHung = true, true
	if f.options.Binary, err = os.Executable(); err != nil {
		return fmt.Errorf("locate the katakv executable: %w", err)
	}
	f.options.ServeArgs = strings.Fields(f.serveArgs)
	signIn, err := f.access.read()
	if err != nil {
		return &usageError{err}
	}
	f.options.User, f.options.Password = signIn.user, signIn.password
	ca, anonymous := "", adminapi.ClientOptions{}
	if f.secured {
		if ca, err = f.enableTLS(); err != nil {
			return err
		}
		anonymous.TLS = f.options.TLS.ClientConfig()
	}
	ctx = adminapi.WithClientOptions(ctx,
		adminapi.ClientOptions{TLS: anonymous.TLS, User: signIn.user, Password: signIn.password})
	events := make(chan localcluster.Event, 64)
	f.options.OnEvent = func(e localcluster.Event) {
		select {
		case events <- e:
		default: // watch writes the events for people, who cannot read so many lines: drop the event
		}
	}
	starting, cancel := context.WithTimeout(ctx, upTimeout)
	defer cancel()
	_, _ = fmt.Fprintf(progress, "Starting a cluster in %s ...\n", f.options.Dir)
	began := time.Now()
	c, err := localcluster.Start(starting, f.options)
	if err != nil {
		return stoppedOr(ctx, progress, err)
	}
	defer func() {
		_, _ = fmt.Fprintln(progress, "Stopping ...")
		c.Stop()
		_, _ = fmt.Fprintln(progress, "All nodes have stopped. The data is kept.")
	}()
	if c.PortTaken != "" {
		_, _ = fmt.Fprintf(progress, "%s is taken, so other ports were chosen. Later runs reuse them. "+
			"Use --%s to choose the ports of a new cluster.\n",
			c.PortTaken, firstPortFlag)
	}
	replaceLost(starting, progress, c)
	if err := c.WaitReady(starting); err != nil {
		return stoppedOr(ctx, progress, err)
	}
	if f.asJSON {
		err = writeJSON(stdout, newReadyLine(c))
	} else {
		// A request without credentials reveals whether the suggested commands need a password.
		_, err = adminapi.FetchCluster(adminapi.WithClientOptions(ctx, anonymous), c.Nodes[0].HTTP, watchTimeout)
		_, locked := adminapi.Refused(err)
		err = writeReady(stdout, c, time.Since(began), ca, locked)
	}
	if err != nil {
		return err
	}
	_, err = adminapi.FetchCluster(ctx, c.Nodes[0].HTTP, watchTimeout)
	if _, wrong := adminapi.Refused(err); wrong && signIn.password != "" {
		_, _ = fmt.Fprintln(progress, "The password is wrong: the cluster is running, but its status cannot be shown.")
		ctx = adminapi.WithClientOptions(ctx, anonymous) // each further wrong password would delay the next answer
	}
	watch(ctx, progress, c, events)
	return nil
}

// replaceLost declares dead the nodes of a local cluster whose data directories are gone. New nodes have joined in
// their places. Declaring the old ones dead starts rebuilding their replicas at once, without waiting for dead-after. A
// failure is only reported.
func replaceLost(ctx context.Context, progress io.Writer, c *localcluster.Cluster) {
	for _, n := range c.Lost {
		_, _ = fmt.Fprintf(progress, "%s is missing. "+
			"A replacement node has joined, and its replicas are being rebuilt.\n",
			n.Data)
		if err := declareDead(ctx, c.Nodes[0].HTTP, n.Peer); err != nil {
			_, _ = fmt.Fprintf(progress, "Rebuilding waits until the old node is declared dead (%v): "+
				"see 'katakv dead --help'.\n", err)
		}
	}
}

// declareDead declares the node with the given peer address dead. at is the HTTP address of another node.
func declareDead(ctx context.Context, at, peer string) error {
	var view adminapi.ClusterView
	if err := adminapi.Fetch(ctx, at, "/v1/cluster", &view); err != nil {
		return err
	}
	for _, n := range view.Nodes {
		if n.Addresses.Peer != peer || n.State == placement.NodeDead.String() {
			continue
		}
		if _, err := adminapi.Change(ctx, at, placement.Change{
			SetNodeState: &placement.SetNodeState{ID: n.ID, State: placement.NodeDead},
		}, true); err != nil {
			return err
		}
	}
	return nil
}

// stoppedOr filters an error from the start of the local cluster. If the user interrupted the start, as with Ctrl-C, it
// prints a notice and returns nil. Otherwise it returns err.
func stoppedOr(ctx context.Context, progress io.Writer, err error) error {
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		_, _ = fmt.Fprintln(progress, "Stopped before the cluster was ready.")
		return nil
	}
	return err
}
