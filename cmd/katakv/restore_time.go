package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
	_ "time/tzdata" // containers and minimal systems have no time zone files
)

// timeFormat is how commands print the times of restore points. parseTime accepts it.
const timeFormat = "2006-01-02 15:04:05.000 -0700"

// timePattern splits a time into the optional date, the time of day, and the optional time zone.
var timePattern = regexp.MustCompile(
	`^(?:(\d{4}-\d{1,2}-\d{1,2})(?:[Tt]|\s+))?(\d{1,2}:\d{2}(?::\d{2}(?:[.,]\d+)?)?)\s*(.*)$`)

var errBadTime = errors.New(`write a date and a time, such as "2026-12-22 14:05", "2026-12-22 14:05:30 +0100" or ` +
	`"2026-12-22T13:05:30Z"`)

// parseTime parses the time of 'katakv restore --at'. The date defaults to today. The time zone defaults to that of
// now, and assumed is then a notice for the user. It rejects a time that daylight saving skips or repeats, because a
// guess could restore data that is an hour off.
func parseTime(text string, now time.Time) (moment time.Time, assumed string, err error) {
	parts := timePattern.FindStringSubmatch(strings.TrimSpace(text))
	if parts == nil {
		return moment, "", errBadTime
	}
	zone, known, err := parseZone(parts[3], now.Location())
	if err != nil {
		return moment, "", err
	}
	day, clock := parts[1], strings.Replace(parts[2], ",", ".", 1)
	if day == "" {
		day = now.In(zone).Format(time.DateOnly)
	}
	layout := "2006-1-2 15:04"
	if strings.Count(clock, ":") == 2 {
		layout += ":05"
	}
	moment, err = time.ParseInLocation(layout, day+" "+clock, zone)
	if err != nil {
		return moment, "", errBadTime
	}
	// ParseInLocation silently shifts a skipped time. Parsing in UTC, which skips none, gives the time as typed.
	typed, _ := time.Parse(layout, day+" "+clock)
	const wall = "2006-01-02 15:04:05"
	if moment.Format(wall) != typed.Format(wall) {
		return moment, "", fmt.Errorf("there was no %s on that day: clocks were put forward", parts[2])
	}
	// In a repeated hour, the same wall-clock time occurs an hour earlier or later.
	for _, shift := range []time.Duration{-time.Hour, time.Hour} {
		if other := moment.Add(shift); other.Format(wall) == moment.Format(wall) {
			return moment, "", fmt.Errorf("%s is ambiguous on that day, because clocks were put back: add %s or %s",
				parts[2],
				moment.Format("-0700"), other.Format("-0700"))
		}
	}
	if !known {
		assumed = fmt.Sprintf("%q has no time zone: assuming local time, %s", text,
			moment.Format("MST (-0700)"))
	}
	return moment, assumed, nil
}

// parseZone parses a time zone: Z, an offset, or a name such as Europe/Berlin. For an empty text it returns local, and
// known is false. Abbreviations such as CET are rejected.
func parseZone(text string, local *time.Location) (zone *time.Location, known bool, err error) {
	switch strings.ToUpper(text) {
	case "":
		return local, false, nil
	case "Z", "UTC", "GMT":
		return time.UTC, true, nil
	}
	for _, layout := range []string{"-0700", "-07:00", "-07"} {
		if at, err := time.Parse(layout, text); err == nil {
			_, offset := at.Zone()
			return time.FixedZone("", offset), true, nil
		}
	}
	if strings.Contains(text, "/") {
		if zone, err := time.LoadLocation(text); err == nil {
			return zone, true, nil
		}
	}
	return nil, false, fmt.Errorf("time zone %q: use a UTC offset, such as +0100, or a name such as Europe/Berlin",
		text)
}
