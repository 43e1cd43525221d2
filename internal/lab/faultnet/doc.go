// Package faultnet is a network for one test run on one Linux machine. Each node of a cluster runs in a network
// namespace with an address of its own. The parent process stays outside and reaches them all. The links between them
// can be cut, and made lossy, slow or unordered at any time. The kernel causes the faults, so the programs in the
// namespaces are unchanged and use real sockets.
//
//	n, err := faultnet.New(ctx, faultnet.Options{Nodes: 3})
//	...
//	defer n.Close()
//	cmd := exec.Command("katakv", "serve", "--plain-listen", n.Addr(1).String()+":7000", ...)
//	err = n.Wrap(cmd, 1)   // the process will run in node 1's namespace
//	...
//	err = n.Isolate(1)     // cuts node 1 off from the others
//	err = n.Heal()
//
// # Structure
//
// A separate namespace, the switch namespace, has the far end of every node's cable and of the host's, and joins them.
// It does so with a bridge of the kernel or, with Options.Switched, through a switch in this process, which adds delay,
// jitter, loss, duplicates and reordering to each direction of each pair.
//
//	 node 1        switch namespace         host
//	+------+   veth   +---------------+   veth
//	| eth0 |----------| p1         p0 |---------- NAME-h
//	+------+          |   bridge or   |
//	 node 2           |    switch     |
//	+------+   veth   |               |
//	| eth0 |----------| p2            |
//	+------+          +---------------+
//
// Cuts and resets are nftables rules in the namespace of the affected node; they work the same in both kinds of
// network. Outside of the namespaces there is only the host's end of its cable. No firewall rule is set there, and no
// address is used to which the machine has a route.
//
// # Guarantees
//
//   - A fault is in effect when its method returns. Each method is idempotent and replaces an earlier fault of its
//     kind. The rules of one node change atomically, those of several nodes one after another, within milliseconds.
//   - A cut is silent: packets are dropped on arrival, as with a pulled cable, without an error. Frames that resolve
//     addresses (ARP) pass.
//   - Close removes everything that New has created. SweepStale, and the next New with the same name, remove what a
//     killed run has left.
//   - The same seed gives the same random numbers for each link. Which frame gets which number depends on timing.
//
// Other packages start, watch and end the processes (localcluster). For a flapping link, callers cut and heal in turn.
//
// # Concurrency
//
// All methods of Network may be called from any goroutine. A network with a switch has these goroutines, for which
// Close waits:
//
//	goroutine       receives                         ends
//	port, one each  frames from one cable            when Close closes its socket
//	link, one each  delayed frames, one direction    on Close
package faultnet
