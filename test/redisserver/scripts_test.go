package redisserver

import "testing"

func TestScriptSettings(t *testing.T) {
	s := newServer(t)
	s.start("lua-time-limit 100\nbusy-reply-threshold 0")
	s.want(`
		CONFIG GET lua-time-limit script-timeout => "0","script-timeout","300000"
		CONFIG SET lua-time-limit -1 => between 0 and 9223372036854775807
		CONFIG SET script-timeout 9 => between 10 and 3600000
		CONFIG SET lua-time-limit 9223372036854775807 => OK
		CONFIG SET lua-time-limit 250 script-timeout 90000 => OK
		CONFIG GET busy-reply-threshold => "250"`)
	s.start("")
	s.want(`CONFIG GET lua-time-limit script-timeout => "5000","script-timeout","90000"`)
	s.start("script-timeout 2000")
	s.want(`CONFIG GET script-timeout => "2000"`)
}
