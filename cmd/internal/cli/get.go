package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"postraft/dict"
	"postraft/ops/tables"
)

// getCommand implements "postraft get".
type getCommand struct {
	*app
	noFold     bool
	consistent bool
	explain    bool
}

func newGetCommand(a *app) *cobra.Command {
	c := &getCommand{app: a}
	cmd := &cobra.Command{
		Use:   "get TABLE KEY",
		Short: "Print the value of a key",
		Long:  `Looks up a key as Postfix does, and prints its value. Exits 1 if the key is not found, and 65 if the table does not exist.`,
		Example: `  postraft get virtual_alias info@example.com
  postraft get client_access 192.0.2.7 --explain`,
		Args:              exactArgs(2),
		ValidArgsFunction: a.completeTable,
		RunE:              a.runE(c.run),
	}
	a.addLocalFlag(cmd)
	addNoFoldFlag(cmd, &c.noFold)
	cmd.Flags().BoolVar(&c.consistent, "consistent", false, "fail if there is no leader, instead of reading this node's tables")
	cmd.Flags().BoolVar(&c.explain, "explain", false, "also show the folded key, the matching rule, and the age of the data")
	cmd.MarkFlagsMutuallyExclusive("consistent", "explain")
	cmd.MarkFlagsMutuallyExclusive("consistent", "local")
	return cmd
}

func (c *getCommand) run(ctx context.Context, args []string) error {
	table, key := args[0], args[1]
	lookup, err := c.client().Get(ctx, table, []byte(key), c.noFold, c.consistent)
	if err != nil {
		return err
	}

	switch {
	case c.json:
		if err := c.printJSON(lookup); err != nil {
			return err
		}
	case c.explain:
		c.printGrid(explanationGrid(lookup))
	case lookup.Found:
		c.printf("%s", formatLastField(lookup.ValueBytes()))
	}
	if !lookup.Found {
		c.explainMiss(ctx, lookup, key)
		return errNotFound
	}
	return nil
}

// explainMiss tells a person that there is no entry. A script goes by the exit code, and is only warned of a key with capitals.
func (c *getCommand) explainMiss(ctx context.Context, lookup tables.Explanation, key string) {
	if dict.IsPattern(lookup.Type) {
		c.tell(fmt.Sprintf("There is no entry for %q in %s, because no rule matches.", key, lookup.Table), "")
		return
	}
	advice := c.noFoldAdvice(ctx, lookup.Table, key)
	c.tell(fmt.Sprintf("There is no entry for %q in %s.", key, lookup.Table), asHint(advice))
	if advice != "" && !c.showsConfirmations() {
		c.warnf("key %q not found; %s", key, advice)
	}
}

// explanationGrid describes how a node has arrived at the result of a lookup.
func explanationGrid(lookup tables.Explanation) *grid {
	g := &grid{}
	g.add("table", fmt.Sprintf("%s (%s)", lookup.Table, lookup.Type))
	g.add("looked for", describeLookupKey(lookup))
	switch {
	case lookup.Found:
		g.add("found", formatField([]byte(lookup.Value)))
		g.add("by", describeMatch(lookup))
		addDetails(g, lookup)
	case dict.IsPattern(lookup.Type):
		g.add("found", "no: no rule matches")
	default:
		g.add("found", "no: there is no such key")
	}
	g.add("table changed", fmt.Sprintf("at index %d", lookup.Version))
	g.add("node", lookup.Node)
	g.add("age", describeAge(lookup))
	g.add("leader", textOrDash(lookup.Leader))
	return g
}

// addDetails adds the note and the expiry of the entry that was found, if it has them.
func addDetails(g *grid, lookup tables.Explanation) {
	if lookup.Note != "" {
		g.add("note", formatField([]byte(lookup.Note)))
	}
	if lookup.Expires.IsZero() {
		return
	}
	g.add("expires", timeOrDash(lookup.Expires))
	if lookup.Permanent != "" {
		g.add("returns to", formatField([]byte(lookup.Permanent)))
	}
}

func describeLookupKey(lookup tables.Explanation) string {
	key := formatField([]byte(lookup.Asked))
	switch {
	case dict.IsPattern(lookup.Type):
		return key + " (not folded: each rule decides whether case matters)"
	case lookup.Asked != lookup.Key:
		return key + " (folded)"
	default:
		return key
	}
}

func describeMatch(lookup tables.Explanation) string {
	if lookup.Line > 0 {
		return fmt.Sprintf("line %d: %s", lookup.Line, strings.TrimSpace(lookup.Rule))
	}
	if lookup.Rule != "" {
		return "the rule " + oneLine(lookup.Rule)
	}
	return "the entry of this key"
}

func describeAge(lookup tables.Explanation) string {
	switch lookup.Leader {
	case "":
		return fmt.Sprintf("as of index %d, and no leader is known", lookup.Index)
	case lookup.Node:
		return fmt.Sprintf("as of index %d, on the leader", lookup.Index)
	default:
		return fmt.Sprintf("as of index %d, last contact with the leader %d ms ago", lookup.Index, lookup.AgeMS)
	}
}
