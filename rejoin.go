package katakv

// RejoinAdvice lists the steps by which a node with a damaged or incomplete data directory rejoins. Every error message
// about such a directory ends with it. A cluster of one node prints its own steps in their place.
const RejoinAdvice = "let the node rejoin the cluster as a new one: move its data directory away, start it again " +
	"with --join HOST:PORT, the peer address of another node, and run 'katakv dead NODE' with the old node's number"
