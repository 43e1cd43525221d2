// Package compat runs unmodified Redis clients against KataKV, and the same against Redis, which tells whether the
// test is right. It is a module of its own, so that the product does not depend on clients.
//
//	go test .                                       # builds KataKV and starts a cluster
//	KATAKV_CLUSTER_ADDRS=HOST:PORT,... KATAKV_PLAIN_ADDRS=HOST:PORT,... go test -run TestClientsWork .
//
// An application's typical work is described once: the interface app says what there is to do, and typicalWork what must
// come of it. Each client does it in its own way, those for Go in NAME_app_test.go, the others as programs in the directory apps.
// They do so on the cluster port and on the plain one, with RESP2 and RESP3, with reads from replicas and in another database, and all
// of them go on while a node is killed. What a client logs by itself fails the test.
//
// TestSoftware runs whole applications: queues, sessions, locks and rate limiters as their authors publish them, all at once on one cluster, while two nodes
// are killed and come back. Each works on a typical job (a file here for Go, a program in the directory software for others) and says what it has added and
// done; course_test.go then finds what was lost, or done twice.
//
// TestBacklogs runs the maintenance operations of the queue libraries on large backlogs.
//
// TestDocuments runs go-redis's own JSON specs, and the programs in the directory documents. TestSearchSpecs runs its
// search specs and Valkey GLIDE, and TestSearchFrameworks the programs in the directory search.
//
// testdata/script.json holds single commands and the replies that clients must get. Keys of a run share a prefix of its
// own, so that runs may share a cluster.
//
// What needs a program or a library that is not installed is skipped by name, or fails if KATAKV_REQUIRE is 1.
//
// # Concurrency
//
// There is nothing but tests.
package compat
