package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"postraft/ops/api"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// fold returns the key folded as those of the table are, or unchanged if exact. It asks for the table only if that matters.
func (a *app) fold(ctx context.Context, table, key string, exact bool) ([]byte, error) {
	if exact {
		return []byte(key), nil
	}
	if folded := dict.Fold([]byte(key)); bytes.Equal(folded, dict.AppendFoldAs(nil, []byte(key), true)) {
		return folded, nil
	}
	t, err := a.existingTable(ctx, table)
	return dict.AppendFoldAs(nil, []byte(key), t.Settings.NoUTF8), err
}

func foldFlag(cmd *cobra.Command, exact *bool) {
	cmd.Flags().BoolVar(exact, "no-fold", false, "take the key as it is, instead of folding it to lower case as Postfix does")
}

func (a *app) getCmd() *cobra.Command {
	var exact, consistent, explain bool
	cmd := &cobra.Command{
		Use:               "get TABLE KEY",
		Short:             "Print the value of a key; exit 1 if there is none",
		Args:              argCount(2, 2),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			e, err := a.client().Get(ctx, args[0], []byte(args[1]), exact, consistent)
			switch {
			case err != nil:
			case a.json:
				err = printJSON(a.out, e)
			case explain:
				err = columns(a.out, explainRows(e))
			case e.Found:
				_, err = fmt.Fprintln(a.out, lastField(e.ValueBytes()))
			}
			if err == nil && !e.Found {
				err = errQuiet
			}
			return err
		}),
	}
	foldFlag(cmd, &exact)
	cmd.Flags().BoolVar(&consistent, "consistent", false, "fail if there is no leader, instead of showing what this node has")
	cmd.Flags().BoolVar(&explain, "explain", false, "show how this node finds the answer: the key, the rule, the age of the table")
	cmd.MarkFlagsMutuallyExclusive("consistent", "explain")
	a.withLocal(cmd).MarkFlagsMutuallyExclusive("consistent", "local")
	return cmd
}

func (a *app) putCmd() *cobra.Command {
	var exact, force bool
	cmd := &cobra.Command{
		Use:               "put TABLE KEY VALUE",
		Short:             "Write one entry",
		Args:              argCount(3, 3),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			key, err := a.fold(ctx, args[0], args[1], exact)
			if err != nil {
				return err
			}
			c := a.client()
			if err := c.Put(ctx, args[0], key, []byte(args[2]), force); err != nil {
				return err
			}
			if err := a.printIndex(c); err != nil {
				return err
			}
			return a.waitAllIfAsked(ctx, c.Index())
		}),
	}
	a.waitAllFlag(cmd)
	foldFlag(cmd, &exact)
	forceWriteFlag(cmd, &force)
	return cmd
}

func (a *app) deleteCmd() *cobra.Command {
	var exact, force bool
	cmd := &cobra.Command{
		Use:               "delete TABLE KEY",
		Short:             "Remove one entry; exit 1 if there is none",
		Args:              argCount(2, 2),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			key, err := a.fold(ctx, args[0], args[1], exact)
			if err != nil {
				return err
			}
			c := a.client()
			found, err := c.Delete(ctx, args[0], key, force)
			if err == nil && !found {
				err = api.Errorf(api.NotFound, "there is no key %q", args[1])
			}
			if err != nil {
				return err
			}
			if err := a.printIndex(c); err != nil {
				return err
			}
			return a.waitAllIfAsked(ctx, c.Index())
		}),
	}
	a.waitAllFlag(cmd)
	foldFlag(cmd, &exact)
	forceWriteFlag(cmd, &force)
	return cmd
}

func (a *app) listCmd() *cobra.Command {
	var prefix string
	cmd := &cobra.Command{
		Use:               "list TABLE",
		Short:             "Print the entries of a table in key order",
		Args:              argCount(1, 1),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			if a.json {
				list := newJSONList(a.out)
				if err := a.client().Entries(ctx, args[0], []byte(prefix),
					func(k, v []byte) error { return list.add(fsm.NewEntry(k, v)) }); err != nil {
					return err
				}
				return list.end()
			}
			out := bufio.NewWriterSize(a.out, 64<<10)
			err := a.client().Entries(ctx, args[0], []byte(prefix), func(k, v []byte) error {
				out.WriteString(field(k))
				out.WriteByte('\t')
				out.WriteString(lastField(v))
				return out.WriteByte('\n')
			})
			if flushErr := out.Flush(); err == nil {
				err = flushErr
			}
			return err
		}),
	}
	cmd.Flags().StringVar(&prefix, "prefix", "", "only keys that begin so, byte for byte")
	return a.withLocal(cmd)
}

// explainRows says how the node finds the answer to a lookup.
func explainRows(e tables.Explanation) [][]any {
	looked := field([]byte(e.Asked))
	switch {
	case dict.IsPattern(e.Type):
		looked += " (as it is: rules see to the case)"
	case e.Asked != e.Key:
		looked += " (folded)"
	}
	rows := [][]any{{"table", fmt.Sprintf("%s (%s)", e.Table, e.Type)}, {"looked for", looked}}
	switch {
	case !e.Found && dict.IsPattern(e.Type):
		rows = append(rows, []any{"found", "no: no rule matches"})
	case !e.Found:
		rows = append(rows, []any{"found", "no: there is no such key"})
	case e.Line > 0:
		rows = append(rows, []any{"found", field([]byte(e.Value))},
			[]any{"by", fmt.Sprintf("line %d: %s", e.Line, strings.TrimSpace(e.Rule))})
	default:
		rows = append(rows, []any{"found", field([]byte(e.Value))}, []any{"by", "the entry of this key"})
	}
	age := fmt.Sprintf("as of index %d, heard of the leader %d ms ago", e.Index, e.AgeMS)
	switch e.Leader {
	case "":
		age = fmt.Sprintf("as of index %d, and no leader is known", e.Index)
	case e.Node:
		age = fmt.Sprintf("as of index %d, on the leader", e.Index)
	}
	leader := e.Leader
	if leader == "" {
		leader = "-"
	}
	return append(rows, []any{"table changed", fmt.Sprintf("at index %d", e.Version)}, []any{"node", e.Node},
		[]any{"age", age}, []any{"leader", leader})
}

// forceWriteFlag adds the flag --force of put, delete and restores.
func forceWriteFlag(cmd *cobra.Command, force *bool) {
	cmd.Flags().BoolVar(force, "force", false, "even if the table follows a source, which will undo the change")
}
