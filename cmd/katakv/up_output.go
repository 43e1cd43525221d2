package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// readyLine is the one line of `katakv up --json`. Scripts rely on its form.
type readyLine struct {
	Ready bool        `json:"ready"`
	Nodes []readyNode `json:"nodes"`
}

type readyNode struct {
	ID       int      `json:"id"`
	PID      int      `json:"pid"`
	Peer     string   `json:"peer"`
	Cluster  string   `json:"cluster"`
	Plain    string   `json:"plain"`
	HTTP     string   `json:"http"`
	Sentinel string   `json:"sentinel"`
	Data     string   `json:"data"`
	Args     []string `json:"args"` // command line that starts the node again
}

// newReadyLine returns the line that 'katakv up --json' prints for scripts once the local cluster is ready. It has each
// node's process id, addresses, data directory, and the command line that starts it again.
func newReadyLine(c *localcluster.Cluster) readyLine {
	line := readyLine{Ready: true}
	for _, n := range c.Nodes {
		line.Nodes = append(line.Nodes, readyNode{
			ID: n.ID, PID: n.PID(), Peer: n.Peer, Cluster: n.Cluster, Plain: n.Plain, HTTP: n.HTTP,
			Sentinel: n.Sentinel, Data: n.Data, Args: n.Args(),
		})
	}
	return line
}

// writeReady prints the nodes of a local cluster that has started, and example commands that fit its TLS and password
// settings. ca is the file with the CA certificate, and empty without TLS. locked says that the cluster requires a
// password.
func writeReady(w io.Writer, c *localcluster.Cluster, took time.Duration, ca string, locked bool) error {
	action := "created"
	if c.Resumed {
		action = "resumed"
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintf(t, "The cluster is %s and ready after %.1f s.\n\n", action, took.Seconds())
	_, _ = fmt.Fprintln(t, "NODE\tPID\tPLAIN\tCLUSTER\tHTTP\tPEER\tSENTINEL\tLOG")
	for _, n := range c.Nodes {
		_, _ = fmt.Fprintf(t, "n%d\t%d\t%s\t%s\t%s\t%s\t%s\t%s\n",
			n.ID, n.PID(), n.Plain, n.Cluster, n.HTTP, n.Peer, n.Sentinel, n.Log)
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("write the nodes: %w", err)
	}
	first, last := c.Nodes[0], c.Nodes[len(c.Nodes)-1]
	redis, own, curl := "redis-cli", "", "curl http"
	if ca != "" {
		redis, own, curl = "redis-cli --tls --cacert "+ca, " --tls-ca "+ca, "curl --cacert "+ca+" https"
	}
	if locked {
		redis, own = redis+" --askpass", own+" --"+passwordFileVariable+" FILE"
		_, _ = fmt.Fprintf(w, "\nThe cluster requires a password. "+
			"redis-cli asks for it below; katakv reads it from FILE, or from $%s.\n",
			config.EnvName(passwordVariable))
	}
	set := fmt.Sprintf(`%s -p %s SET user:101 '{"name":"Alice"}'`, redis, port(first.Plain))
	width := len(set) // of the longest command with a comment after it
	kill := ""
	if len(c.Nodes) > 1 {
		kill = fmt.Sprintf("  %-*s    # and watch the others take over\n", width, fmt.Sprintf("kill -9 %d", last.PID()))
	}
	_, err := fmt.Fprintf(w, `
Try:
  %s    # any key through any node's plain port
  %s -p %s GET user:101
  %-*s    # as a Redis Cluster
  %s get user:101 --addr %s%s
  %s status --addr %s%s
  %s://%s/readyz
%sOpen %s://%s in a browser for the web console. Ctrl-C stops all nodes.

`, set, redis, port(last.Plain), width, fmt.Sprintf("%s -c -p %s", redis, port(first.Cluster)),
		os.Args[0], last.Plain, own,
		os.Args[0], first.HTTP, own, curl, first.HTTP, kill, curl[strings.LastIndexByte(curl, ' ')+1:], first.HTTP)
	return err
}

func port(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }
