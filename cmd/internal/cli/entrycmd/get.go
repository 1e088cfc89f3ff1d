// Package entrycmd implements the commands that read and change the entries of tables: get, put, delete, list, find, replace, history, undo,
// ban and unban.
package entrycmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict"
	"postraft/ops/tables"
)

type getCommand struct {
	*app.App
	noFold     bool
	consistent bool
	explain    bool
}

// NewGet returns the command "postraft get".
func NewGet(a *app.App) *cobra.Command {
	c := &getCommand{App: a}
	cmd := &cobra.Command{
		Use:   "get TABLE KEY",
		Short: "Print the value of a key",
		Long:  `Looks up a key as Postfix does, and prints its value. Exits 1 if the key is not found, and 65 if the table does not exist.`,
		Example: `  postraft get virtual_alias info@example.com
  postraft get client_access 192.0.2.7 --explain`,
		Args:              app.ExactArgs(2),
		ValidArgsFunction: a.CompleteTable,
		RunE:              a.RunE(c.run),
	}
	a.AddLocalFlag(cmd)
	addNoFoldFlag(cmd, &c.noFold)
	cmd.Flags().BoolVar(&c.consistent, "consistent", false, "fail if there is no leader, instead of reading this node's tables")
	cmd.Flags().BoolVar(&c.explain, "explain", false, "also show the folded key, the matching rule, and the age of the data")
	cmd.MarkFlagsMutuallyExclusive("consistent", "explain")
	cmd.MarkFlagsMutuallyExclusive("consistent", "local")
	return cmd
}

func (c *getCommand) run(ctx context.Context, args []string) error {
	table, key := args[0], args[1]
	lookup, err := c.Client().Get(ctx, table, []byte(key), c.noFold, c.consistent)
	if err != nil {
		return err
	}

	switch {
	case c.JSON:
		if err := c.PrintJSON(lookup); err != nil {
			return err
		}
	case c.explain:
		c.PrintGrid(explanationGrid(lookup))
	case lookup.Found:
		c.Printf("%s", screen.FormatLastField(lookup.ValueBytes()))
	}
	if !lookup.Found {
		c.explainMiss(ctx, lookup, key)
		return cmderr.ErrNotFound
	}
	return nil
}

// explainMiss tells a person that there is no entry. A script goes by the exit code, and is only warned of a key with capitals.
func (c *getCommand) explainMiss(ctx context.Context, lookup tables.Explanation, key string) {
	if dict.IsPattern(lookup.Type) {
		c.Tell(fmt.Sprintf("There is no entry for %q in %s, because no rule matches.", key, lookup.Table), "")
		return
	}
	advice := noFoldAdvice(ctx, c.App, lookup.Table, key)
	c.Tell(fmt.Sprintf("There is no entry for %q in %s.", key, lookup.Table), screen.AsHint(advice))
	if advice != "" && !c.ShowsConfirmations() {
		c.Warnf("key %q not found; %s", key, advice)
	}
}

// explanationGrid describes how a node has arrived at the result of a lookup.
func explanationGrid(lookup tables.Explanation) *screen.Grid {
	g := &screen.Grid{}
	g.Add("table", fmt.Sprintf("%s (%s)", lookup.Table, lookup.Type))
	g.Add("looked for", describeLookupKey(lookup))
	switch {
	case lookup.Found:
		g.Add("found", screen.FormatField([]byte(lookup.Value)))
		g.Add("by", describeMatch(lookup))
		addDetails(g, lookup)
	case dict.IsPattern(lookup.Type):
		g.Add("found", "no: no rule matches")
	default:
		g.Add("found", "no: there is no such key")
	}
	g.Add("table changed", fmt.Sprintf("at index %d", lookup.Version))
	g.Add("node", lookup.Node)
	g.Add("age", describeAge(lookup))
	g.Add("leader", screen.TextOrDash(lookup.Leader))
	return g
}

func addDetails(g *screen.Grid, lookup tables.Explanation) {
	if lookup.Note != "" {
		g.Add("note", screen.FormatField([]byte(lookup.Note)))
	}
	if lookup.Expires.IsZero() {
		return
	}
	g.Add("expires", screen.TimeOrDash(lookup.Expires))
	if lookup.Permanent != "" {
		g.Add("returns to", screen.FormatField([]byte(lookup.Permanent)))
	}
}

func describeLookupKey(lookup tables.Explanation) string {
	key := screen.FormatField([]byte(lookup.Asked))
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
		return "the rule " + screen.OneLine(lookup.Rule)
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
