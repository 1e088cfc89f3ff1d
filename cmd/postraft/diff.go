package main

import (
	"bufio"
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/spf13/cobra"

	"postraft/dict"
	"postraft/fsm"
)

// jsonChange is the JSON output of a change. null means that there is no entry. Text that is not UTF-8 is there in base64 too.
type jsonChange struct {
	Key       string  `json:"key"`
	Old       *string `json:"old"`
	New       *string `json:"new"`
	KeyBase64 string  `json:"key_base64,omitempty"`
	OldBase64 string  `json:"old_base64,omitempty"`
	NewBase64 string  `json:"new_base64,omitempty"`
}

func (a *app) diffCmd() *cobra.Command {
	var opts dict.SourceOptions
	var typ string
	cmd := &cobra.Command{
		Use:   "diff NAME FILE|-",
		Short: "Show what an import would change",
		Long: `Prints what an import of the source text would change, in key order: "-" before an entry that would go, "+" before
one that would come, both for a key with another value. Exits 1 if there is anything. A table that does not
exist counts as empty.`,
		Args:              argCount(2, 2),
		ValidArgsFunction: a.completeTable,
		RunE: action(func(ctx context.Context, args []string) error {
			if err := dict.CheckTableName(args[0]); err != nil {
				return err
			}
			t, err := a.existingTable(ctx, args[0])
			if err != nil {
				return err
			}
			if typ, opts = opts.ForType(typ); typ != "" && typ != t.Type {
				return fmt.Errorf("%w: --type: table %s is of type %s", dict.ErrBadSource, t.Name, t.Type)
			}
			opts.NoUTF8 = opts.NoUTF8 || t.Settings.NoUTF8
			source, err := a.loadTable(args[1], t.Type, opts)
			if err != nil {
				return err
			}
			if dict.IsPattern(t.Type) {
				return a.diffRules(ctx, args[0], source)
			}
			changes := 0
			out := bufio.NewWriterSize(a.out, 64<<10)
			emit, finish := func(c fsm.Change) error { return diffText(out, c) }, out.Flush
			if a.json {
				list := newJSONList(a.out)
				emit, finish = func(c fsm.Change) error { return list.add(newJSONChange(c)) }, list.end
			}
			err = a.bulkClient(source.Bytes()).Diff(ctx, args[0], source.All(), func(c fsm.Change) error {
				changes++
				return emit(c)
			})
			if err != nil {
				return err
			}
			if err := finish(); err != nil {
				return err
			}
			if changes > 0 {
				return errQuiet
			}
			return nil
		}),
	}
	sourceFlags(cmd, &opts)
	cmd.Flags().StringVar(&typ, "type", "", "`kind` of the text, if not that of the table"+orAliases)
	return a.withLocal(cmd)
}

// diffText writes a change as a line with "-", a line with "+", or both.
func diffText(out *bufio.Writer, c fsm.Change) error {
	line := func(mark byte, value []byte) error {
		out.WriteByte(mark)
		out.WriteString(field(c.Key))
		out.WriteByte('\t')
		out.WriteString(lastField(value))
		return out.WriteByte('\n') // a bufio.Writer returns its first error again
	}
	if c.Old != nil {
		if err := line('-', c.Old); err != nil {
			return err
		}
	}
	if c.New != nil {
		return line('+', c.New)
	}
	return nil
}

func newJSONChange(c fsm.Change) jsonChange {
	text := func(b []byte) *string {
		if b == nil {
			return nil
		}
		return new(string(b))
	}
	return jsonChange{string(c.Key), text(c.Old), text(c.New),
		fsm.Base64IfBinary(c.Key), fsm.Base64IfBinary(c.Old), fsm.Base64IfBinary(c.New)}
}

// diffRules prints the lines that an import of rules would remove and add.
func (a *app) diffRules(ctx context.Context, name string, text dict.Content) error {
	var before, after []string
	if err := a.client().Entries(ctx, name, nil, func(_, line []byte) error {
		before = append(before, string(line))
		return nil
	}); err != nil {
		return err
	}
	for _, line := range text.All() {
		after = append(after, string(line))
	}
	out := bufio.NewWriterSize(a.out, 64<<10)
	list := newJSONList(a.out)
	changed := false
	for change, line := range lineDiff(before, after) {
		changed = true
		if a.json {
			row := jsonChange{Old: &line}
			if change.added {
				row = jsonChange{New: &line}
			}
			row.Key = fmt.Sprintf("%08d", change.line)
			if err := list.add(row); err != nil {
				return err
			}
			continue
		}
		sign := "-"
		if change.added {
			sign = "+"
		}
		fmt.Fprintf(out, "%s%d\t%s\n", sign, change.line, line)
	}
	finish := out.Flush
	if a.json {
		finish = list.end
	}
	if err := finish(); err != nil {
		return err
	}
	if changed {
		return errQuiet
	}
	return nil
}

// A lineChange is a removed or added line. line is its number in the text that has it.
type lineChange struct {
	added bool
	line  int
}

// lineDiff yields the lines that only one of the texts has: a shortest diff. If more than maxLines lines lie between
// the first and the last difference, it yields all of them, to limit the memory.
func lineDiff(before, after []string) iter.Seq2[lineChange, string] {
	const maxLines = 2000
	return func(yield func(lineChange, string) bool) {
		start := 0
		for start < len(before) && start < len(after) && before[start] == after[start] {
			start++
		}
		b, c := before[start:], after[start:]
		for len(b) > 0 && len(c) > 0 && b[len(b)-1] == c[len(c)-1] {
			b, c = b[:len(b)-1], c[:len(c)-1]
		}
		// common[i][j] is the length of the longest common subsequence of b[i:] and c[j:].
		var common [][]int
		if len(b) <= maxLines && len(c) <= maxLines {
			common = make([][]int, len(b)+1)
			for i := range common {
				common[i] = make([]int, len(c)+1)
			}
			for i := range slices.Backward(b) {
				for j := range slices.Backward(c) {
					if b[i] == c[j] {
						common[i][j] = common[i+1][j+1] + 1
					} else {
						common[i][j] = max(common[i+1][j], common[i][j+1])
					}
				}
			}
		}
		i, j := 0, 0
		for i < len(b) || j < len(c) {
			switch {
			case common != nil && i < len(b) && j < len(c) && b[i] == c[j]:
				i, j = i+1, j+1
			case i < len(b) && (j == len(c) || common == nil || common[i+1][j] >= common[i][j+1]):
				if !yield(lineChange{false, start + i + 1}, b[i]) {
					return
				}
				i++
			default:
				if !yield(lineChange{true, start + j + 1}, c[j]) {
					return
				}
				j++
			}
		}
	}
}
