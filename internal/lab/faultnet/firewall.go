package faultnet

import (
	"fmt"
	"os/exec"
	"strings"
)

// table is the name of the nftables table in a node's namespace.
const table = "katakv"

// The rules let resets pass in both directions. Otherwise the rules would also apply to the resets that they cause.
const (
	resetIn  = "tcp flags & rst != rst ip saddr @resets reject with tcp reset\n"
	resetOut = "tcp flags & rst != rst ip daddr @resets reject with tcp reset\n"
)

// rules returns the rules of a node as an nft script, which replaces the earlier rules atomically:
//
//	set cut_in / cut_out      nodes from which it receives nothing, and to which it cannot send
//	set resets                nodes whose connections it resets
//	chain input, output       incoming and outgoing packets; those on loopback always pass
//
// Packets are dropped where they arrive, so that the sender gets no error. Only packets to the host are dropped where
// they leave, because the host's own firewall must not be changed.
func (n *Network) rules(node int, f *faults) string {
	var cutIn, cutOut []string
	for other := Host; other <= n.nodes; other++ {
		if f.cut[direction{other, node}] {
			cutIn = append(cutIn, n.Addr(other).String())
		}
	}
	if f.cut[direction{node, Host}] {
		cutOut = append(cutOut, n.HostAddr().String())
	}
	ends, resets := f.reset[node]
	if resets && len(ends) == 0 {
		for end := Host; end <= n.nodes; end++ {
			// The capacity limit keeps append from writing into the slice that f holds.
			ends = append(ends[:len(ends):len(ends)], end)
		}
	}
	reset := make([]string, len(ends))
	for i, end := range ends {
		reset[i] = n.Addr(end).String()
	}
	var b strings.Builder
	// Declaring the table first lets the delete succeed even if the table does not exist yet.
	fmt.Fprintf(&b, "table inet %s\ndelete table inet %[1]s\ntable inet %[1]s {\n", table)
	writeSet(&b, "cut_in", cutIn)
	writeSet(&b, "cut_out", cutOut)
	writeSet(&b, "resets", reset)
	b.WriteString("chain input { type filter hook input priority filter; policy accept;\n")
	b.WriteString("iifname \"lo\" accept\nip saddr @cut_in drop\n")
	b.WriteString(resetIn + "}\n")
	b.WriteString("chain output { type filter hook output priority filter; policy accept;\n")
	b.WriteString("oifname \"lo\" accept\nip daddr @cut_out drop\n" + resetOut + "}\n}\n")
	return b.String()
}

// writeSet writes a set of addresses, which may be empty.
func writeSet(b *strings.Builder, name string, addresses []string) {
	fmt.Fprintf(b, "set %s { type ipv4_addr; ", name)
	if len(addresses) > 0 {
		fmt.Fprintf(b, "elements = { %s }; ", strings.Join(addresses, ", "))
	}
	b.WriteString("}\n")
}

// apply replaces the rules of a node.
func (n *Network) apply(node int, rules string) error {
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(rules)
	if err := n.In(node, func() error { return run(cmd) }); err != nil {
		return fmt.Errorf("change the firewall of node %d: %w", node, err)
	}
	return nil
}
