// Wallet is an HTTP service with profiles and transfers for many tenants. Any number of instances may run: all follow
// the configuration, and they elect one to write a periodic report.
//
// The hash tag is the partition key, so a tenant's listings and transfers use one shard:
//
//	{tenants}:TENANT          empty; lists the tenants
//	{t:TENANT}:profile:USER   JSON
//	{t:TENANT}:balance:USER   an integer
//	{t:TENANT}:transfer:ID    the receipt of a transfer
//	config/max-transfer       the largest amount of a transfer
//	locks/report              the leader
//	report                    JSON: the number of profiles of each tenant
package main

import (
	"context"
	"flag"
	"log"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/client"
)

// service is one instance.
type service struct {
	store client.Commands
	// maxTransfer is the watched copy of maxTransferKey.
	maxTransfer atomic.Int64
}

func main() {
	addrs := flag.String("addr", "127.0.0.1:7201,127.0.0.1:7202,127.0.0.1:7203", "cluster ports")
	listen := flag.String("listen", "127.0.0.1:8080", "address of this instance")
	interval := flag.Duration("report-interval", 10*time.Second, "time between reports")
	flag.Parse()
	if *interval <= 0 {
		log.Fatal("-report-interval must be positive")
	}

	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: strings.Split(*addrs, ",")})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	s := &service{store: c.Commands}
	configured := make(chan struct{})
	go func() { log.Fatal(s.followConfig(ctx, configured)) }()
	go func() { log.Fatal(s.campaign(ctx, *listen, *interval)) }()
	<-configured
	server := &http.Server{Addr: *listen, Handler: s.handler(), ReadHeaderTimeout: 5 * time.Second}
	log.Fatal(server.ListenAndServe())
}
