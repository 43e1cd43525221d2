package server

// onClusterPort wraps a handler so that it answers on the cluster port only. The plain port returns Redis's error for a
// server without cluster support: clients recognize a cluster by these commands, and must treat the plain port as a
// single server.
func onClusterPort(answer func(*request)) func(*request) {
	return func(r *request) {
		if r.server.clustered() {
			answer(r)
			return
		}
		message := "This instance has cluster support disabled"
		if self := r.Topology.Node(r.Topology.Self); self != nil {
			message += ": this is the plain port, the cluster port is " + self.Addresses.Cluster
		}
		r.Fail(message)
	}
}

// clusterInfo is CLUSTER INFO. On the plain port only clients that use sessions get an answer: the Go client of
// earlier releases asks for both, and gives up if one is refused.
func (r *request) clusterInfo() {
	answer := func(r *request) { r.server.cluster.Info(&r.Request) }
	if !r.reads.usesSessions {
		answer = onClusterPort(answer)
	}
	answer(r)
}

func (r *request) clusterSlots() { r.server.cluster.Slots(&r.Request, r.status.profile().libName) }
