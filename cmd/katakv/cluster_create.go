package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/raft/transport"
)

// createTimeout bounds the creation of a cluster, for which each node writes a few small files.
const createTimeout = time.Minute

type createFlags struct {
	peers    []string
	password string // name of the file that holds the password
	settings settingsFlags
	yes      bool
	asJSON   bool
}

func newClusterCreateCommand() *cobra.Command {
	var f createFlags
	cmd := &cobra.Command{
		Use:   "create --peers HOST:PORT,...",
		Short: "Create a cluster from empty nodes",
		Long: `Create a cluster from running nodes with empty data directories. Nodes are numbered in the order of
--peers. Repeating the command is harmless, and completes an interrupted attempt.

The cluster gets the password in --new-password-file or $KATAKV_PASSWORD. Nodes that were started
with a password require it here too. Until a password is set, every client has full access, and
nodes without --insecure-listen accept only local clients.`,
		Example: `  katakv cluster create --peers 10.0.0.1:7100,10.0.0.2:7100,10.0.0.3:7100
  katakv cluster create --peers a:7100,b:7100,c:7100 --shards 96 --yes
  katakv cluster create --peers a:7100,b:7100,c:7100 --new-password-file secret`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringSliceVar(&f.peers, "peers", nil, "peer addresses of all nodes, HOST:PORT,...")
	flags.StringVar(&f.password, "new-password-file", "",
		"file with the initial password of the default user")
	f.settings.add(flags)
	flags.BoolVarP(&f.yes, "yes", "y", false, "skip the confirmation prompt")
	addJSONFlag(cmd, &f.asJSON)
	addNodeAccess(cmd)
	return cmd
}

// run runs 'katakv cluster create': it makes the empty nodes at --peers form a cluster, through their peer ports. It
// asks for confirmation only on a terminal. A repeated run completes an interrupted creation, or reports that the
// cluster exists.
func (f *createFlags) run(cmd *cobra.Command) error {
	if f.peers = config.TrimList(f.peers); len(f.peers) == 0 {
		return usagef("no nodes given: pass --peers HOST:PORT,...")
	}
	options, err := f.settings.check()
	if err != nil {
		return err
	}
	initial, login, err := f.passwords(accessOf(cmd.Context()))
	if err != nil {
		return err
	}
	options.User, options.TokenKey = auth.InitialUser(initial), auth.NewTokenKey()
	// A node that has stored the new map wants its key or its password, which may differ from the node's own.
	login.Key, err = tlsconfig.KeySecret(options.TokenKey)
	if err != nil {
		return err
	}
	if !f.yes && !f.asJSON && isTerminal(cmd.InOrStdin()) {
		question := fmt.Sprintf("Create a cluster of %s?", english.Count(len(f.peers), "node"))
		if err := askYes(cmd.InOrStdin(), cmd.ErrOrStderr(), question); err != nil {
			return err
		}
	}
	options.Peers, options.Cluster = f.peers, bootstrap.NewClusterID(rand.Reader)
	dial, err := nodeDialer(cmd)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), createTimeout)
	defer cancel()
	peers := transport.Client{Dial: dial, Credentials: func() transport.Credentials { return login }}
	result, err := bootstrap.Create(ctx, peers.AskAll, options)
	if err != nil {
		return err
	}
	// The shard counts below leave out the meta shard, which stores the cluster map and no keys.
	m := result.Map
	if f.asJSON {
		return writeJSON(cmd.OutOrStdout(), map[string]any{
			"cluster": m.Cluster.String(), "epoch": m.Epoch, "nodes": len(m.Nodes), "shards": len(m.Shards) - 1,
			"replicas": m.Settings.Replicas, "existed": result.Existed, "resumed": result.Resumed,
		})
	}
	outcome := "created"
	switch {
	case result.Existed:
		outcome = "already exists; nothing was changed"
	case result.Resumed:
		outcome = "created by completing an earlier attempt"
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "Cluster %v %s: %s, %s, %s each.\n"+
		"Try: katakv cluster status --addr %s%s\n",
		m.Cluster, outcome, english.Count(len(m.Nodes), "node"), english.Count(len(m.Shards)-1, "shard"),
		english.Count(m.Settings.Replicas, "replica"),
		m.Nodes[0].Addresses.HTTP, f.accessArgs(cmd))
	return err
}

// passwords returns the default user's password in the new cluster, and the login for nodes that have a password
// already. The command's own password and --new-password-file each stand in for the other.
func (f *createFlags) passwords(own *access) (initial string, login transport.Credentials, err error) {
	initial, err = tlsconfig.ReadNewPassword("new-password-file", f.password)
	if cmp.Or(own.user, katakv.DefaultUser) == katakv.DefaultUser {
		initial = cmp.Or(initial, own.password)
	}
	return initial, transport.Credentials{User: own.user, Password: cmp.Or(own.password, initial)}, err
}

// accessArgs returns the TLS and password flags for the 'katakv cluster status' command line that is suggested after a
// cluster is created. Settings from environment variables are left out, since that command reads the same variables.
func (f *createFlags) accessArgs(cmd *cobra.Command) string {
	var args strings.Builder
	for _, name := range []string{"tls-ca", "tls-cert", "tls-key"} {
		if flag := cmd.Flags().Lookup(name); flag.Changed {
			_, _ = fmt.Fprintf(&args, " --%s %v", name, flag.Value)
		}
	}
	if f.password != "" {
		_, _ = fmt.Fprintf(&args, " --%s %s", passwordFileVariable, f.password)
	}
	return args.String()
}

// askYes prints a confirmation prompt, and returns nil only if the user answers yes. Any other answer, including an
// empty one, is a usage error.
func askYes(in io.Reader, out io.Writer, question string) error {
	_, _ = fmt.Fprintf(out, "%s [y/N] ", question)
	line, err := bufio.NewReader(io.LimitReader(in, 100)).ReadString('\n')
	if err != nil {
		// The input ended without a newline, so the cursor is still on the prompt's line.
		_, _ = fmt.Fprintln(out)
	}
	switch answer := strings.ToLower(strings.TrimSpace(line)); answer {
	case "y", "yes":
		return nil
	case "n", "no":
		return usagef("nothing was done")
	default:
		return usagef("nothing was done, because the answer was %q: answer y, or pass --yes to skip the prompt",
			answer)
	}
}
