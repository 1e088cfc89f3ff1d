package cli

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"postraft/ops/api"
)

// runRelays implements "postraft members --postfix".
func (a *app) runRelays(ctx context.Context) error {
	relays, err := a.client().Relays(ctx)
	if err != nil {
		return err
	}
	if a.json {
		return a.printJSON(relays)
	}

	g := newGrid("GROUP", "RELAYS", "POSTFIX", "TABLES")
	for i, group := range relays.Groups {
		g.add(i+1, strings.Join(instanceNames(relays, group), ","), group.Version, cmp.Or(strings.Join(group.Tables, ","), "-"))
	}
	a.printGrid(g)
	if len(relays.WithoutPostfix) > 0 {
		a.printf("without Postfix: %s", strings.Join(relays.WithoutPostfix, ", "))
	}
	for _, name := range slices.Sorted(maps.Keys(relays.Unknown)) {
		a.printf("WARNING: the configuration of %s is not known: %s", name, oneLine(relays.Unknown[name]))
	}

	for _, difference := range relays.Differences {
		a.printBlankLine()
		a.printf("%s", oneLine(difference.Parameter))
		for i, value := range difference.Values {
			a.printf("    %d (%s): %s", i+1, abbreviateNames(relays.Groups[i].Nodes), oneLine(cmp.Or(value, "(none)")))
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
