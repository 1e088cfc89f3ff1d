package cli

import (
	"maps"
	"slices"
	"strings"
)

// The history has a column WAY, whose name and values scripts rely on. A person gets a legend below it.

// meaningOfWay explains a value of the column WAY. It returns "" for one that it does not know.
func meaningOfWay(way string) string {
	meanings := map[string]string{
		"apply":      "postraft apply, from a directory of tables",
		"command":    "a command, the API or the console",
		"expiry":     "its time or the table's limit was reached",
		"import":     "an import of a file",
		"proxywrite": "Postfix itself, in a cache",
		"rename":     "the table was renamed",
		"restore":    "a snapshot or an earlier version was restored",
		"source":     "a sync from the table's source",
		"undo":       "postraft undo",
		"watch-file": "a watched file had changed",
	}
	return meanings[way]
}

// explainWays prints the legend for the values that a list has shown, if it went to a terminal.
func (c *historyCommand) explainWays(ways map[string]bool) {
	if legend := legendOfWays(ways); legend != "" && isTerminal(c.config.Stdout) {
		c.printBlankLine()
		c.printWrapped(legend)
	}
}

// legendOfWays returns one line that explains some values of the column WAY, or "" if none is known.
func legendOfWays(ways map[string]bool) string {
	var parts []string
	for _, way := range slices.Sorted(maps.Keys(ways)) {
		if meaning := meaningOfWay(way); meaning != "" {
			parts = append(parts, way+" = "+meaning)
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return "WAY is how the change was made: " + strings.Join(parts, "; ")
}
