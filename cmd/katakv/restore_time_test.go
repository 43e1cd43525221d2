package main

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestParseMoment(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 12, 22, 15, 0, 0, 0, berlin)
	for _, tt := range []struct{ text, want, assumed string }{
		{"2026-12-22 14:05", "2026-12-22T13:05:00Z", "CET (+0100)"},
		{" 2026-7-2  4:05:09 ", "2026-07-02T02:05:09Z", "CEST (+0200)"},
		{"14:05", "2026-12-22T13:05:00Z", "CET (+0100)"},
		{"2026-12-22T14:05:30Z", "2026-12-22T14:05:30Z", ""},
		{"2026-12-22 14:05:30.25 UTC", "2026-12-22T14:05:30.25Z", ""},
		{"2026-12-22 14:05:30,250+01:00", "2026-12-22T13:05:30.25Z", ""},
		{"2026-12-22 14:05 -0500", "2026-12-22T19:05:00Z", ""},
		{"2026-12-22 14:05 America/New_York", "2026-12-22T19:05:00Z", ""},
		{now.Format(timeFormat), "2026-12-22T14:00:00Z", ""},
	} {
		got, assumed, err := parseTime(tt.text, now)
		if err != nil || got.UTC().Format(time.RFC3339Nano) != tt.want {
			t.Errorf("%q: got %v, %v, want %s", tt.text, got.UTC(), err, tt.want)
		}
		if !strings.Contains(assumed, tt.assumed) || (assumed == "") != (tt.assumed == "") {
			t.Errorf("%q: assumed %q, want %q", tt.text, assumed, tt.assumed)
		}
	}
	for text, want := range map[string]string{
		"":                     "write a date",
		"yesterday":            "write a date",
		"2026-12-22":           "write a date",
		"12/22/2026 14:05":     "write a date",
		"2026-13-22 14:05":     "write a date",
		"2026-12-22 25:05":     "write a date",
		"2026-12-22 14:05 CST": `"CST"`,
		"2026-12-22 14:05 pm":  `"pm"`,
		"2026-03-29 02:30":     "there was no 02:30",
		"2026-10-25 02:30":     "add +0",
	} {
		if got, _, err := parseTime(text, now); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, %v, want %s", text, got, err, want)
		}
	}
}
