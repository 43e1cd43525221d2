package containers

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/test/harness"
)

// node is a Compose service that runs a server.
type node struct {
	*host
	service string // also the name of its volume's directory
}

func (n *node) container() string { return project + "-" + n.service + "-1" }

func (n *node) up() { n.sh("docker compose up -d " + n.service) }

// inside returns the script that runs a command in the node's container.
func (n *node) inside(command string) string { return "docker exec " + n.container() + " " + command }

func (n *node) status() (view adminapi.ClusterView) {
	n.t.Helper()
	must(n.t, json.Unmarshal([]byte(n.await(n.inside("katakv status --json"))), &view))
	return view
}

// awaitTolerance waits until the node's log says whether the cluster can survive a failure.
func (n *node) awaitTolerance(want bool) {
	n.t.Helper()
	harness.Eventually(n.t, func() error {
		log := n.sh("docker logs " + n.container())
		can := strings.LastIndex(log, "the cluster can survive the failure of a node")
		cannot := strings.LastIndex(log, "the cluster cannot survive the failure of a node")
		if can > cannot != want {
			return fmt.Errorf("%s on host %d: can survive a failure: got %t, want %t", n.service, n.id, !want, want)
		}
		return nil
	})
}

// deployment is one of the two Compose examples.
type deployment struct {
	t      *testing.T
	client *host // runs the application
	nodes  []*node

	// Only with three hosts:
	spare  *host
	secret string
}

func newOneHost(t *testing.T) *deployment {
	h := newHosts(t, 1)[0]
	return &deployment{t: t, client: h, nodes: []*node{{h, "redis"}, {h, "redis-2"}, {h, "redis-3"}}}
}

func newThreeHosts(t *testing.T) *deployment {
	h := newHosts(t, 5)
	return &deployment{
		t: t, client: h[3], nodes: []*node{{h[0], "redis"}, {h[1], "redis"}, {h[2], "redis"}},
		spare: h[4], secret: rand.Text() + rand.Text(),
	}
}

func (d *deployment) onOneHost() bool { return d.spare == nil }

func (d *deployment) others(n *node) []*node {
	return slices.DeleteFunc(slices.Clone(d.nodes), func(other *node) bool { return other == n })
}

// ip returns the address of a running node.
func (d *deployment) ip(n *node) string {
	if d.onOneHost() {
		return n.sh(n.inside("hostname -i"))
	}
	return n.ip()
}

// runSingle runs the README's single service beside the application.
func (d *deployment) runSingle(image string) {
	d.client.write("compose.yaml", singleService(d.t))
	d.client.edit("katakv-redis", image)
	d.client.sh("docker compose up -d")
}

// grow starts three nodes with additional variables. They replace the single service, if there is one.
func (d *deployment) grow(variables ...string) {
	d.t.Helper()
	install := func(h *host, example string) {
		h.install(example)
		for _, variable := range variables {
			h.addVariable(variable)
		}
	}
	if d.onOneHost() {
		install(d.client, "one-host")
		d.client.sh(manual(d.t, "One host")[1])
	} else {
		d.client.sh("if [ -d redis ]; then docker compose stop; mv redis " + d.nodes[1].path(".") + "; fi")
		d.writeAddresses()
		d.client.install("three-hosts/application")
		d.client.sh("docker compose up -d")
		for _, n := range d.nodes {
			install(n.host, "three-hosts/node")
			n.up()
		}
	}
	d.awaitHealthy()
}

// writeAddresses writes .env on three hosts and the application's.
func (d *deployment) writeAddresses() {
	text := strings.NewReplacer(
		"10.0.0.1", d.nodes[0].ip(), "10.0.0.2", d.nodes[1].ip(), "10.0.0.3", d.nodes[2].ip(), "...", d.secret,
	).Replace(manual(d.t, "Three hosts")[0])
	d.client.write(".env", text)
	for _, n := range d.nodes {
		n.write(".env", text)
	}
}

// awaitHealthy waits until all nodes serve, and the cluster has no other member.
func (d *deployment) awaitHealthy() {
	d.t.Helper()
	for _, n := range d.nodes {
		n.awaitTolerance(true)
		n.await(n.inside("katakv health --ready"))
	}
	first := d.nodes[0]
	harness.Eventually(d.t, func() error {
		if members := first.status().Nodes; len(members) != len(d.nodes) {
			return fmt.Errorf("got the nodes %+v, want %d", members, len(d.nodes))
		}
		return nil
	})
	first.await(first.inside("katakv status --wait"))
}

// serving returns the node to which the writer is connected.
func (d *deployment) serving() (found *node) {
	d.t.Helper()
	harness.Eventually(d.t, func() error {
		for _, found = range d.nodes {
			if out, _ := found.try(found.inside(cli + "CLIENT LIST NODE MYSELF")); strings.Contains(out, " name=writer ") {
				return nil
			}
		}
		return errors.New("the writer is not connected")
	})
	return found
}
