package faultnet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

const (
	// namePrefix is the beginning of names made by New. The process id follows.
	namePrefix = "kkv"

	// namespaceDir is where `ip netns` keeps the names of namespaces.
	namespaceDir = "/run/netns"
)

// switchNamespace returns the name of the namespace with the far ends of all cables (veth pairs).
func switchNamespace(name string) string { return name + "-sw" }

// hostLink returns the name of the host's end of its cable.
func hostLink(name string) string { return name + "-h" }

// Namespace returns the name of a node's namespace, as in `ip netns exec NAME`.
func (n *Network) Namespace(node int) string { return fmt.Sprintf("%s-%d", n.name, node) }

// build creates the test network with the `ip` tool: a network namespace for each node, and a switch namespace that
// joins them. Each node and the host are connected to the switch namespace by a veth pair. Finally it assigns the
// addresses.
func (n *Network) build(ctx context.Context, options Options) error {
	spaces := []string{switchNamespace(n.name)}
	for node := 1; node <= n.nodes; node++ {
		spaces = append(spaces, n.Namespace(node))
	}
	var script strings.Builder
	for _, space := range spaces {
		fmt.Fprintf(&script, "netns add %s\n", space)
	}
	fmt.Fprintf(&script, "link add %s address %s type veth peer name p0 netns %s\n", hostLink(n.name), mac(Host),
		switchNamespace(n.name))
	if err := batch(ctx, "", script.String()); err != nil {
		return err
	}
	if err := n.wire(ctx, options.Switched); err != nil {
		return err
	}
	for node := 1; node <= n.nodes; node++ {
		// The node gets no default route, so it can reach only this network.
		end := endScript("eth0", options.Switched) + "link set lo up\n"
		if err := batch(ctx, n.Namespace(node), end); err != nil {
			return err
		}
	}
	return n.address(ctx, options)
}

// wire creates a veth pair from each node's namespace to port pN of the switch namespace; the host's port p0 exists
// already. It joins all ports with a kernel bridge, unless switched is set: then this process forwards the frames
// itself, so that it can delay and reorder them. "addrgenmode none" keeps the interfaces from getting IPv6 addresses.
func (n *Network) wire(ctx context.Context, switched bool) error {
	var script strings.Builder
	if !switched {
		script.WriteString("link add br0 type bridge\nlink set br0 addrgenmode none up\n")
	}
	for node := Host; node <= n.nodes; node++ {
		if node != Host {
			fmt.Fprintf(&script, "link add p%d type veth peer name eth0 address %s netns %s\n", node, mac(node),
				n.Namespace(node))
		}
		if !switched {
			fmt.Fprintf(&script, "link set p%d master br0\n", node)
		}
		fmt.Fprintf(&script, "link set p%d addrgenmode none up\n", node)
	}
	return batch(ctx, switchNamespace(n.name), script.String())
}

// endScript returns the commands that bring up one end of a cable. With a switch, the sender must divide its data into
// frames as on a real wire, so that a lost frame is a single one. Otherwise the kernel passes on up to sixty frames as
// one.
func endScript(link string, switched bool) string {
	script := fmt.Sprintf("link set %s addrgenmode none up\n", link)
	if switched {
		script += fmt.Sprintf("link set %s gso_max_segs 1\n", link)
	}
	return script
}

// address chooses the test network's subnet, unless options has one, and assigns the IP addresses of the host and the
// nodes. It holds a machine-wide lock until the host has its address: the resulting route shows concurrent runs that
// the subnet is taken.
func (n *Network) address(ctx context.Context, options Options) error {
	unlock, err := lockSubnets()
	if err != nil {
		return err
	}
	defer unlock()
	n.subnet = options.Subnet.Masked()
	if !options.Subnet.IsValid() {
		if n.subnet, err = freeSubnet(); err != nil {
			return err
		}
	}
	host := fmt.Sprintf("addr add %s/%d dev %s\n", n.HostAddr(), subnetBits, hostLink(n.name))
	if err := batch(ctx, "", host+endScript(hostLink(n.name), options.Switched)); err != nil {
		return err
	}
	for node := 1; node <= n.nodes; node++ {
		if err := batch(ctx, n.Namespace(node), fmt.Sprintf("addr add %s/%d dev eth0\n",
			n.Addr(node), subnetBits)); err != nil {
			return err
		}
	}
	return nil
}

// mac returns the hardware address of a node. Different networks have no wire in common, so they may use the same
// addresses.
func mac(node int) string { return fmt.Sprintf("02:6b:6b:00:00:%02x", node) }

// batch runs a script of `ip` in a namespace, or outside if space is empty.
func batch(ctx context.Context, space, script string) error {
	args := []string{"-batch", "-"}
	if space != "" {
		args = append([]string{"-n", space}, args...)
	}
	cmd := exec.CommandContext(ctx, "ip", args...)
	cmd.Stdin = strings.NewReader(script)
	return run(cmd)
}

// run runs a command and returns its output as an error if it fails.
func run(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(cmd.Args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// remove deletes the host's interface and the namespaces of the test network with the given name, whichever process
// created them. It continues after errors, so that as little as possible is left behind.
func remove(name string) error {
	ctx := context.Background() // the removal must not be interrupted
	var failed error
	if _, err := os.Stat(filepath.Join("/sys/class/net", hostLink(name))); err == nil {
		failed = run(exec.CommandContext(ctx, "ip", "link", "del", hostLink(name)))
	}
	spaces, err := namespaces()
	if err != nil {
		return errors.Join(failed, err)
	}
	for _, space := range spaces {
		if networkOf(space) == name {
			failed = errors.Join(failed, run(exec.CommandContext(ctx, "ip", "netns", "del", space)))
		}
	}
	return failed
}

// namespaces returns the names of the machine's named network namespaces, as `ip netns list` does. Their directory does
// not exist before the first one is created.
func namespaces() ([]string, error) {
	entries, err := os.ReadDir(namespaceDir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	names := make([]string, 0, len(entries))
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, nil
}

// networkOf returns the name of the test network to which a network namespace belongs, for cleanup. Such namespaces are
// named NETWORK-N for node N, and NETWORK-sw for the switch. It returns "" for other names.
func networkOf(space string) string {
	dash := strings.LastIndexByte(space, '-')
	if dash < 0 {
		return ""
	}
	if _, err := strconv.ParseUint(space[dash+1:], 10, 16); err != nil && space[dash+1:] != "sw" {
		return ""
	}
	return space[:dash]
}

// SweepStale cleans up after killed test runs: it removes the networks whose creating process has ended. It recognizes
// only the names that New generates, which contain the process id.
func SweepStale(ctx context.Context) error {
	spaces, err := namespaces()
	if err != nil {
		return err
	}
	var failed error
	for _, space := range spaces {
		name := networkOf(space)
		owner, _, ok := strings.Cut(strings.TrimPrefix(name, namePrefix), "-")
		pid, err := strconv.Atoi(owner)
		if !ok || err != nil || !strings.HasPrefix(name, namePrefix) {
			continue
		}
		// Signal 0 only tests whether the process exists.
		if errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) && ctx.Err() == nil {
			failed = errors.Join(failed, remove(name))
		}
	}
	return errors.Join(failed, ctx.Err())
}
