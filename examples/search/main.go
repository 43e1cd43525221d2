// Search indexes a small paint catalog, and finds paints by their description and by their color. A color is a vector
// of three numbers; embeddings of texts or images work the same way.
package main

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"log"
	"math"
	"strings"

	"github.com/katakv/katakv/client"
)

var paints = []struct {
	name, description string
	price             int
	color             uint // 0xRRGGBB
}{
	{"brick", "Weatherproof paint for garden walls", 24, 0xb5482f},
	{"poppy", "Glossy lacquer for doors", 39, 0xe8251f},
	{"apricot", "Washable matte paint for a kitchen wall or ceiling", 19, 0xf5a65b},
	{"moss", "Wood stain for garden fences", 15, 0x5b7a3a},
	{"harbor", "Rust protection for gates and railings", 28, 0x27527a},
}

func main() {
	addrs := flag.String("addr", "127.0.0.1:7201,127.0.0.1:7202,127.0.0.1:7203", "cluster ports")
	query := flag.String("query", "wall", "full-text query")
	color := flag.Uint("color", 0xff0000, "wanted color, as 0xRRGGBB")
	budget := flag.Int("budget", 30, "highest price for that color")
	flag.Parse()

	ctx := context.Background()
	c, err := client.Open(ctx, client.Config{Addresses: strings.Split(*addrs, ",")})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	_, err = c.Do(ctx, "FT.CREATE", "paints", "PREFIX", 1, "paint:", "SCHEMA", "description", "TEXT", "price", "NUMERIC",
		"color", "VECTOR", "FLAT", 6, "TYPE", "FLOAT32", "DIM", 3, "DISTANCE_METRIC", "L2")
	if err != nil && !strings.Contains(err.Error(), "Index already exists") { // as in Redis, this error has no code
		log.Fatal(err)
	}
	for _, p := range paints {
		_, err := c.Do(ctx, "HSET", "paint:"+p.name,
			"description", p.description, "price", p.price, "color", vector(p.color))
		if err != nil {
			log.Fatal(err)
		}
	}

	// There is no need to wait for the index: a search sees every acknowledged write.
	fmt.Println("best matches:", search(ctx, c, *query))
	fmt.Println("nearest colors:", search(ctx, c, "@price:[0 $budget] => [KNN 2 @color $color AS distance]",
		"PARAMS", 4, "budget", *budget, "color", vector(*color), "SORTBY", "distance"))
}

// search returns the keys of the first ten results.
func search(ctx context.Context, c *client.Client, query string, options ...any) (keys []string) {
	reply, err := c.Do(ctx, append([]any{"FT.SEARCH", "paints", query, "NOCONTENT", "DIALECT", 2}, options...)...)
	if err != nil {
		log.Fatal(err)
	}
	for _, result := range reply.Elems[1:] { // the number of matches comes first
		keys = append(keys, result.Text())
	}
	return keys
}

// vector encodes red, green and blue as little-endian FLOAT32.
func vector(color uint) (blob []byte) {
	for _, shift := range []int{16, 8, 0} {
		blob = binary.LittleEndian.AppendUint32(blob, math.Float32bits(float32(color>>shift&0xff)))
	}
	return blob
}
