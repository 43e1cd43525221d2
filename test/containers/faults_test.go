package containers

import "fmt"

// fault is a failure of one node.
type fault struct {
	name   string
	inject func(d *deployment, n *node) (repair func())
	// silent means that the node cannot disconnect its clients, so only HAProxy moves them to another.
	silent bool
}

var (
	killed      = fault{name: "killed", inject: (*deployment).kill}
	paused      = fault{name: "paused", inject: (*deployment).pause, silent: true}
	partitioned = fault{name: "partitioned", inject: (*deployment).partition}
	isolated    = fault{name: "isolated", inject: (*deployment).isolate, silent: true}
	wiped       = fault{name: "wiped", inject: (*deployment).wipe}
	replaced    = fault{name: "replaced", inject: (*deployment).replace}

	allFaults = []fault{killed, paused, partitioned, isolated, wiped, replaced}
)

// kill sends SIGKILL, and suspends the restart policy.
func (d *deployment) kill(n *node) (repair func()) {
	n.sh("docker kill " + n.container() + "; docker wait " + n.container())
	return func() { n.sh("docker compose start " + n.service) }
}

func (d *deployment) pause(n *node) (repair func()) {
	n.await("docker pause " + n.container()) // freezing can time out on a busy machine
	return func() { n.sh("docker unpause " + n.container()) }
}

// partition drops the packets between a node and its peers. Clients still reach it.
func (d *deployment) partition(n *node) (repair func()) {
	peers := d.others(n)
	if d.onOneHost() {
		return d.dropOnBridge(n, fmt.Sprintf("{ %s, %s }", d.ip(peers[0]), d.ip(peers[1])))
	}
	for _, peer := range peers {
		must(d.t, n.network.Cut(n.id, peer.id))
	}
	return func() { must(d.t, n.network.Heal()) }
}

// isolate partitions a node from its peers and from the clients.
func (d *deployment) isolate(n *node) (repair func()) {
	if d.onOneHost() {
		return d.dropOnBridge(n, "0.0.0.0/0")
	}
	must(d.t, n.network.Isolate(n.id))
	return func() { must(d.t, n.network.Heal()) }
}

// dropOnBridge drops the packets between a node and other containers of its host.
func (d *deployment) dropOnBridge(n *node, addresses string) (repair func()) {
	nft := func(rules string) {
		_, err := execute("ip", "netns", "exec", n.network.Namespace(n.id), "nft", rules)
		must(d.t, err)
	}
	nft(fmt.Sprintf(`table bridge fault {
		chain forward {
			type filter hook forward priority 0
			ip saddr %[1]s ip daddr %[2]s drop
			ip saddr %[2]s ip daddr %[1]s drop
		}
	}`, d.ip(n), addresses))
	return func() { nft("delete table bridge fault") }
}

// remove kills a node and deletes its container.
func (d *deployment) remove(n *node) {
	d.kill(n)
	n.sh("docker compose rm --force " + n.service)
}

func (d *deployment) wipe(n *node) (repair func()) {
	d.remove(n)
	n.sh("rm -r " + n.service)
	return n.up
}

// replace gives the node's volume to a new container with another address.
func (d *deployment) replace(n *node) (repair func()) {
	before := d.ip(n)
	d.remove(n)
	return func() {
		if d.onOneHost() {
			n.up()
			if d.ip(n) == before { // Docker assigns the lowest free address, so let another container take it
				d.remove(n)
				n.sh("docker run --detach --pull=never --network " + project + "_default localhost/base sleep infinity")
				n.up()
			}
		} else {
			d.moveToSpare(n)
		}
		if d.ip(n) == before {
			d.t.Fatalf("the new container has the old address %s", before)
		}
	}
}

func (d *deployment) moveToSpare(n *node) {
	n.sh("mv compose.yaml redis " + d.spare.path("."))
	n.host, d.spare = d.spare, n.host
	d.writeAddresses()
	for _, next := range append([]*node{n}, d.others(n)...) {
		next.up()
		d.awaitHealthy()
	}
	d.client.sh("docker compose up -d")
}
