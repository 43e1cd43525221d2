package client_test

import (
	"context"
	"errors"
	"flag"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
)

// executable is the katakv binary, built for the examples.
var executable string

// addresses are the cluster ports of a cluster of three nodes, which the first example starts.
var addresses []string

var real struct {
	start sync.Once
	dir   string
	*localcluster.Cluster
}

func TestMain(m *testing.M) {
	client.DialInMemory()
	if !require.IntegrationEnabled() {
		// Every example needs the cluster, and an example cannot skip itself.
		skip := flag.Lookup("test.skip").Value
		if err := skip.Set(strings.TrimSuffix("^Example|"+skip.String(), "|")); err != nil {
			panic(err)
		}
		os.Exit(m.Run())
	}
	code := require.Main(m, func(path string) { executable = path })
	if real.Cluster != nil {
		real.Stop()
	}
	_ = os.RemoveAll(real.dir)
	os.Exit(code)
}

// startCluster starts the cluster that tests and examples share, once, and empties it for the next of them.
func startCluster() {
	real.start.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		var err error
		if real.dir, err = os.MkdirTemp("", "katakv-client-"); err != nil {
			panic(err)
		}
		if real.Cluster, err = localcluster.Start(ctx, localcluster.Options{Binary: executable, Dir: real.dir}); err != nil {
			panic(err)
		}
		if err := real.WaitReady(ctx); err != nil {
			panic(err)
		}
		for _, n := range real.Nodes {
			addresses = append(addresses, n.Cluster)
		}
	})
	conn, err := client.Dial(context.Background(), real.Nodes[0].Plain, client.Options{Timeout: patience})
	if err != nil {
		panic(err)
	}
	defer conn.Close()
	if err := insist(conn, "FLUSHALL"); err != nil {
		panic(err)
	}
}

// patience is how long tests wait for what does come, however busy the machine is.
const patience = 5 * time.Minute

// insist sends a command that may be repeated until the answer is none that a busy machine gives.
func insist(conn *client.Conn, args ...any) error {
	passing := []katakv.Code{katakv.CodeClusterDown, katakv.CodeTryAgain, katakv.CodeUnknown}
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) { // real time: retry pause; examples have no T
		_, err := conn.Do(context.Background(), args...)
		passes := slices.ContainsFunc(passing, func(code katakv.Code) bool {
			return errors.Is(err, &katakv.Error{Code: code})
		})
		if !passes || time.Since(began) > patience {
			return err
		}
	}
}
