package verify

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
)

// largeTable returns a pcre table in which each rule has a block of its own, and an earlier rule hides some later ones.
func largeTable(rules int) string {
	var text strings.Builder
	text.WriteString("/^host1[0-9]7\\./ early\n")
	for i := range rules {
		fmt.Fprintf(&text, "if !/^x/\n/^(host%d)\\.example$/\n  value of $1\nendif\n", i)
	}
	return text.String()
}

// TestPairs_LargeTable ensures that one changed rule is found in a table that is compared through excerpts, that nothing
// else is reported, and that Postfix looks up only a part of the keys in the whole table.
func TestPairs_LargeTable(t *testing.T) {
	t.Parallel()
	g := adopttest.NewPostfix(t)
	text := largeTable(maxUnsplitRules + 1)
	original := "pcre:" + g.Write("original", text)
	changed := "pcre:" + g.Write("changed", strings.Replace(text, "(host901)", "(host901x)", 1))

	wholeKeys := 0
	counting := func(ctx context.Context, command string, stdin io.Reader, args ...string) ([]byte, string, error) {
		keys, err := io.ReadAll(stdin)
		if err != nil {
			return nil, "", err
		}
		if args[len(args)-1] == original {
			wholeKeys += bytes.Count(keys, []byte("\n"))
		}
		return g.Run(ctx, command, bytes.NewReader(keys), args...)
	}
	pair := &Pair{Old: original, New: changed}
	if err := Pairs(t.Context(), counting, []*Pair{pair}, false); err != nil {
		t.Fatal(err)
	}
	for _, d := range pair.Check.Differences {
		if !strings.EqualFold(d.Key, "host901.example") || !strings.EqualFold(d.Postfix.Value, "value of host901") {
			t.Errorf("wrong difference %+v", d)
		}
	}
	if pair.Check.Differ == 0 {
		t.Error("the changed rule was not found")
	}
	if limit := wholeTableKeys + caseKeys + absentKeys; wholeKeys > limit || pair.Check.Keys < 2*limit {
		t.Errorf("%d of %d keys were looked up in the whole table", wholeKeys, pair.Check.Keys)
	}
}

// TestPairs_ContradictingExcerpts ensures that the real table has the last word where Postfix answers an excerpt
// differently from postraft.
func TestPairs_ContradictingExcerpts(t *testing.T) {
	t.Parallel()
	g := adopttest.NewPostfix(t)
	var text strings.Builder
	for i := range maxUnsplitRules + 1 {
		fmt.Fprintf(&text, "10.%d.%d.0/24 net%d;\n", i/256, i%256, i)
	}
	original := "cidr:" + g.Write("original", text.String())
	copied := "cidr:" + g.Write("copy", text.String())

	// This Postfix reads one rule differently from postraft, in every table but the copy.
	var excerptFile string
	deviating := func(ctx context.Context, command string, stdin io.Reader, args ...string) ([]byte, string, error) {
		out, said, err := g.Run(ctx, command, stdin, args...)
		table := args[len(args)-1]
		if table != copied {
			out = bytes.ReplaceAll(out, []byte("net901;"), []byte("other"))
		}
		if table != copied && table != original {
			excerptFile = strings.TrimPrefix(table, "cidr:")
		}
		return out, said, err
	}
	pair := &Pair{Old: original, New: copied}
	if err := Pairs(t.Context(), deviating, []*Pair{pair}, false); err != nil {
		t.Fatal(err)
	}
	if pair.Check.Differ != 3 { // the first, second and last address of the network
		t.Errorf("differences: %+v", pair.Check.Differences)
	}
	if _, err := os.Stat(excerptFile); excerptFile == "" || err == nil {
		t.Errorf("the excerpt %q was not used, or not removed", excerptFile)
	}
}

// TestParsePair ensures that pairs are read as the plan prints them.
func TestParsePair(t *testing.T) {
	for word, want := range map[string]string{
		"hash:/a=b":              "hash:/a proxy:raft:b false",
		"hash:/a=raft:b":         "hash:/a proxy:raft:b false",
		"hash:/a=>proxy:hash:/a": "hash:/a proxy:hash:/a true",
		"hash:/a":                "ERROR", "a=b": "ERROR", "hash:/a=b/c": "ERROR", "hash:/a=>x": "ERROR", "": "ERROR",
	} {
		pair, err := ParsePair(word)
		got := "ERROR"
		if err == nil {
			got = fmt.Sprint(pair.Old, " ", pair.New, " ", pair.NeedsAlias())
		}
		if got != want {
			t.Errorf("%s: %s, want %s", word, got, want)
		}
	}
}
