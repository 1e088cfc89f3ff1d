package clustercmd

// This file implements "postraft members --postfix". It groups the relays by their Postfix configuration, so that one which differs from
// the others stands out.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"postraft/cmd/internal/cli/screen"
	"postraft/ops/api"
)

// runRelays implements "postraft members --postfix".
func (c *membersCommand) runRelays(ctx context.Context) error {
	relays, err := c.Client().Relays(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(relays)
	}

	g := screen.NewGrid("GROUP", "RELAYS", "POSTFIX", "TABLES")
	for i, group := range relays.Groups {
		g.Add(i+1, strings.Join(instanceNames(relays, group), ","), group.Version, cmp.Or(strings.Join(group.Tables, ","), "-"))
	}
	c.PrintGrid(g)
	if len(relays.WithoutPostfix) > 0 {
		c.Printf("without Postfix: %s", strings.Join(relays.WithoutPostfix, ", "))
	}
	for _, name := range slices.Sorted(maps.Keys(relays.Unknown)) {
		c.Printf("WARNING: the configuration of %s is not known: %s", name, screen.OneLine(relays.Unknown[name]))
	}

	for _, difference := range relays.Differences {
		c.PrintBlankLine()
		c.Printf("%s", screen.OneLine(difference.Parameter))
		for i, value := range difference.Values {
			c.Printf("    %d (%s): %s", i+1, abbreviateNames(relays.Groups[i].Nodes), screen.OneLine(cmp.Or(value, "(none)")))
		}
	}
	return nil
}

// instanceNames returns the nodes of a group, with the directory of the instance for a node that has several.
func instanceNames(relays api.Relays, group api.RelayGroup) []string {
	counts := map[string]int{}
	for _, other := range relays.Groups {
		for _, node := range other.Nodes {
			counts[node]++
		}
	}
	names := slices.Clone(group.Nodes)
	for i, node := range group.Nodes {
		if counts[node] > 1 {
			names[i] += ":" + group.ConfigDirs[i]
		}
	}
	return names
}

func abbreviateNames(names []string) string {
	const maxNamed = 3
	if len(names) > maxNamed {
		return strings.Join(names[:maxNamed], ", ") + ", ..."
	}
	return strings.Join(names, ", ")
}
