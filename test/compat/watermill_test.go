package compat

import (
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/ThreeDotsLabs/watermill-redisstream/pkg/redisstream"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/redis/go-redis/v9"
)

// watermillIdle is for how long an entry stays with a consumer that has not acknowledged it.
const watermillIdle = 4 * time.Second

// runWatermill publishes messages to a stream, which four consumers of one group share.
func runWatermill(t *testing.T, c *course, home place) {
	connect := func() *redis.Client { // without retries: go-redis would add an entry again whose reply was lost
		return redis.NewClient(&redis.Options{
			Addr: fmt.Sprintf("%s:%d", home.Host, home.Port), DB: home.Database, MaxRetries: -1, ReadTimeout: time.Minute,
		})
	}
	var done sync.Map
	for range 4 {
		subscriber, err := redisstream.NewSubscriber(redisstream.SubscriberConfig{
			Client: connect(), ConsumerGroup: "billing", MaxIdleTime: watermillIdle, ClaimInterval: time.Second,
			DisableIndefiniteInitialBlock: true,
		}, nil)
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _ = subscriber.Close() }()
		messages, err := subscriber.Subscribe(t.Context(), "orders")
		if err != nil {
			t.Error(err)
			return
		}
		go func() {
			for m := range messages {
				c.tell("done", m.UUID)
				done.Store(m.UUID, true)
				m.Ack()
			}
		}()
	}
	publisher, err := redisstream.NewPublisher(redisstream.PublisherConfig{Client: connect()}, nil)
	if err != nil {
		t.Error(err)
		return
	}
	defer func() { _ = publisher.Close() }()
	for _, id := range publishOrders(c, publisher) { // the course names what is never done
		poll(func() bool {
			_, ok := done.Load(id)
			return ok || c.stalled()
		})
	}
}

// publishOrders returns the ids of the messages that were acknowledged.
func publishOrders(c *course, publisher *redisstream.Publisher) (added []string) {
	fewest := 100
	if os.Getenv("KATAKV_FIGURES") != "" {
		fewest = 2000
	}
	for i := 0; !c.stalled(); i++ {
		select {
		case <-c.stop:
			if len(added) >= fewest {
				return added
			}
		case <-time.After(20 * time.Millisecond): // real time: paces the load
		}
		id := fmt.Sprint("order-", i)
		if err := publisher.Publish("orders", message.NewMessage(id, []byte("\x00\xff"))); err != nil {
			c.tell("unsure", id)
			c.tell("error", err.Error())
			time.Sleep(50 * time.Millisecond) // real time: retry backoff
			continue
		}
		added = append(added, id)
		c.tell("added", id)
	}
	c.tell("wrong", fmt.Sprintf("nothing was done after %d messages", len(added)))
	return added
}
