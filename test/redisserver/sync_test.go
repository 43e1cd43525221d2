package redisserver

import "testing"

func TestSyncEverySecond(t *testing.T) {
	s := newServer(t, "KATAKV_SYNC=everysec")
	s.start("appendfsync always")
	s.want(`CONFIG GET appendfsync => "everysec"
		SET synced 1 => OK
		WAITAOF 1 0 0 => 1,0
		SET unsynced 2 => OK`)
	s.env = append(s.env, "KATAKV_SYNC=always")
	s.start("appendfsync everysec") // after kill -9
	s.want(`CONFIG GET appendfsync => "always"
		GET unsynced => "2"`)
}
