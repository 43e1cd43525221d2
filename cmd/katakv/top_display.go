package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/store/rdb"
)

// maxCommandWidth leaves space for the other columns. The JSON has all arguments.
const maxCommandWidth = 80

// topTable is one list of top. Its first row is the header, whose first cell is the title.
type topTable struct {
	list  string // its name in activity.Summary.Hidden
	rows  [][]string
	empty string // shown in place of no rows
	note  string // shown below the rows
}

// topScreen returns the report with as many rows of each list as fit into a terminal.
func topScreen(s *activity.Summary, width, height int) []string {
	for rows := activity.MaxRows; ; rows-- {
		if lines := topLines(s, rows, width); len(lines) <= height || rows == 1 {
			return lines[:min(len(lines), max(height, 1))]
		}
	}
}

// topLines renders the report of 'katakv top': a line with the throughput, then each list with at most the given number
// of rows. Lines are clipped to width, unless that is zero. A list that the user may not see, or that is empty, takes
// one line.
func topLines(s *activity.Summary, rows, width int) []string {
	lines := []string{fmt.Sprintf("%s ops/s over the last %.0fs", rateText(s.OpsPerSecond), s.WindowSeconds)}
	if len(s.MissingNodes) > 0 {
		lines[0] += "; no data from " + strings.Trim(fmt.Sprint(s.MissingNodes), "[]")
	}
	for _, t := range []topTable{hotKeysTable(s), bigKeysTable(s), clientsTable(s), slowTable(s), scriptsTable(s)} {
		switch lines = append(lines, ""); {
		case slices.Contains(s.Hidden, t.list):
			lines = append(lines, t.rows[0][0]+": not permitted for this user")
		case len(t.rows) == 1:
			lines = append(lines, t.rows[0][0]+": "+cmp.Or(t.empty, "none"))
		default:
			if lines = append(lines, aligned(t.rows[:min(len(t.rows), 1+rows)], width)...); t.note != "" {
				lines = append(lines, t.note)
			}
		}
	}
	for i := range lines {
		lines[i] = clipped(lines[i], width)
	}
	return lines
}

// hotKeysTable builds the list of the most used keys for 'katakv top'. list is the name by which the summary marks it
// as hidden from this user.
func hotKeysTable(s *activity.Summary) topTable {
	rows := [][]string{{"HOT KEYS", "DB", "SHARD", "OPS/S", "SHARE", "WRITES", "CLIENT"}}
	for _, k := range s.HotKeys {
		rows = append(rows, append(locationCells(k.Location), rateText(k.OpsPerSecond), shareText(k.Share),
			shareText(k.WritesPerSecond/k.OpsPerSecond), clientText(k.Client)))
	}
	return topTable{list: "hot_keys", rows: rows}
}

// bigKeysTable builds the list of the largest keys for 'katakv top'. They come from a background scan: a negative age
// means that no scan has finished yet, and the title shows the age of a result that is older than the other lists.
func bigKeysTable(s *activity.Summary) topTable {
	t := topTable{list: "big_keys", rows: [][]string{{"BIG KEYS", "DB", "SHARD", "TYPE", "SIZE"}}}
	for _, k := range s.BigKeys {
		t.rows = append(t.rows, append(locationCells(k.Location), k.Type, lengthText(&k)))
	}
	if age := s.BigKeysAgeSeconds; age < 0 {
		t.empty = "scanning"
	} else if age > s.WindowSeconds {
		t.rows[0][0] += " (" + secondsText(age) + " ago)"
	}
	return t
}

// clientsTable builds the list of the busiest clients for 'katakv top'. list is the name by which the summary marks it
// as hidden from this user.
func clientsTable(s *activity.Summary) topTable {
	rows := [][]string{{"CLIENTS", "USER", "NODE", "OPS/S", "SHARE", "KIB/S", "COMMAND"}}
	for _, c := range s.Clients {
		rows = append(rows, []string{
			clientText(&c.Client), c.User, c.Node.String(), rateText(c.OpsPerSecond), shareText(c.Share),
			rateText(c.BytesPerSecond / 1024), c.Command,
		})
	}
	return topTable{list: "clients", rows: rows}
}

// slowTable builds the list of slow commands for 'katakv top'. list is the name by which the summary marks it as hidden
// from this user.
func slowTable(s *activity.Summary) topTable {
	rows := [][]string{{"SLOW COMMANDS", "MS", "AT", "CLIENT"}}
	for _, c := range s.SlowCommands {
		rows = append(rows, []string{
			clipped(argumentsText(c.Command), maxCommandWidth), rateText(float64(c.Microseconds) / 1000),
			c.Time.Local().Format(time.TimeOnly), clientText(c.Client),
		})
	}
	return topTable{list: "slow_commands", rows: rows}
}

// scriptsTable builds the list of scripts whose keys span several shards, for 'katakv top'.
func scriptsTable(s *activity.Summary) topTable {
	rows := [][]string{{"CROSS-SHARD SCRIPTS", "CALLS/S", "KEYS"}}
	for _, script := range s.CrossShardScripts {
		keys := argumentsText(script.Keys)
		if script.UndeclaredKeys {
			keys = strings.TrimSpace(keys + " (and undeclared keys)")
		}
		rows = append(rows, []string{script.Script, rateText(script.CallsPerSecond), keys})
	}
	return topTable{
		list: "cross_shard_scripts", rows: rows,
		note: "A script is faster if its keys share a hash tag, as in {user1}:cart.",
	}
}

func locationCells(l activity.Location) []string {
	return []string{cmp.Or(l.Key, `""`), fmt.Sprint(l.DB), l.Shard.String()}
}

func argumentsText(args []string) string {
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = cmp.Or(arg, `""`)
	}
	return strings.Join(words, " ")
}

func lengthText(k *activity.BigKey) string {
	if k.Type == "string" || k.Type == rdb.DocumentModule {
		return sizeText(k.Length)
	}
	return fmt.Sprintf("%d elements", k.Length)
}

func shareText(share float64) string { return rateText(100*share) + "%" }

func clientText(c *activity.Client) string {
	if c == nil {
		return "-"
	}
	return strings.TrimSpace(c.Name + " " + c.Address)
}

// aligned formats rows as columns. It narrows the widest columns until the lines fit into width, unless that is zero.
func aligned(rows [][]string, width int) (lines []string) {
	const gap, narrowest = "  ", 4
	widths := make([]int, len(rows[0]))
	total := len(gap) * (len(widths) - 1)
	for i := range widths {
		for _, row := range rows {
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i]))
		}
		total += widths[i]
	}
	for ; width > 0 && total > width && slices.Max(widths) > narrowest; total-- {
		widths[slices.Index(widths, slices.Max(widths))]--
	}
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			padded := widths[i]
			if width == 0 {
				padded = min(padded, maxCommandWidth) // one long name must not widen all rows
			}
			cells[i] = fmt.Sprintf("%-*s", padded, clipped(cell, widths[i]))
		}
		lines = append(lines, strings.TrimRight(strings.Join(cells, gap), " "))
	}
	return lines
}

// clipped shortens text to width characters, unless that is zero.
func clipped(text string, width int) string {
	if runes := []rune(text); width > 0 && len(runes) > width {
		return string(runes[:width-1]) + "…"
	}
	return text
}
