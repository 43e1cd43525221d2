// Command writer runs in a pod, and sets one new key after the other with go-redis until its standard input ends.
// Each value equals its key. For each request it prints the key, the milliseconds, and "ok" or the error.
// testdata/writer.py and testdata/writer.mjs do the same with redis-py and ioredis.
//
//	writer plain|cluster|sentinel HOST:PORT PREFIX [PASSWORD...]
//
// With several passwords, each request tries them in turn on new connections. The variable CA has the certificate
// that enables TLS.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

// interval is the least time between two requests.
const interval = 25 * time.Millisecond

func main() {
	mode, address, prefix, passwords := os.Args[1], os.Args[2], os.Args[3], os.Args[4:]
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	client := connect(mode, address, append(passwords, "")[0])
	set := func(key string) error { return client.Set(context.Background(), key, key, 0).Err() }
	if len(passwords) > 1 {
		set = func(key string) error { return setWithAny(mode, address, passwords, key) }
	}
	for i, tick := 0, time.Tick(interval); ; i++ {
		<-tick
		key, start, result := fmt.Sprint(prefix, ":", i), time.Now(), "ok"
		if err := set(key); err != nil {
			result = fmt.Sprintf("%q", err)
		}
		fmt.Println(key, time.Since(start).Milliseconds(), result)
	}
}

// connect returns a client with default options. Sentinels get the password too.
func connect(mode, address, password string) redis.UniversalClient {
	options := &redis.UniversalOptions{Addrs: []string{address}, Password: password, IsClusterMode: mode == "cluster"}
	if mode == "sentinel" {
		options.MasterName, options.SentinelPassword = "mymaster", password
	}
	if ca := os.Getenv("CA"); ca != "" {
		options.TLSConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		options.TLSConfig.RootCAs.AppendCertsFromPEM([]byte(ca))
	}
	return redis.NewUniversalClient(options)
}

// setWithAny returns the error of the first password that is accepted, or else of the last one.
func setWithAny(mode, address string, passwords []string, key string) (err error) {
	for _, password := range passwords {
		client := connect(mode, address, password)
		err = client.Set(context.Background(), key, key, 0).Err()
		_ = client.Close()
		if !redis.IsAuthError(err) {
			break
		}
	}
	return err
}
