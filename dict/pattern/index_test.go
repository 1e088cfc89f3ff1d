package pattern

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/pattern/internal/regex"
)

// word returns a short string over a small alphabet, so that the literals of different rules overlap.
func (g *generator) word() string {
	var word string
	for range 1 + g.IntN(4) {
		word += pick(g, "a", "a", "b", "b", "c", "A", "B", "-")
	}
	return word
}

// literalPart returns a part of a pattern from which the index takes literals, or must not take any.
func (g *generator) literalPart(depth int) string {
	switch n := g.IntN(12); {
	case n < 3 && depth > 0:
		branches := make([]string, 1+g.IntN(5))
		for i := range branches {
			branches[i] = g.literalPart(depth-1) + g.word()
		}
		return "(" + strings.Join(branches, "|") + ")" + pick(g, "", "", "", "?", "+", "*", "{2}")
	case n < 6:
		return pick(g, ".*", ".", "[ab]", "[bc]{2}", "[^a]+", "a?", "b*", "c+", "[a-c]{1,3}", ".{2,}", "[^-]*")
	case n == 6 && g.typ == dict.TypePCRE:
		return pick(g, ".*?", "[ab]+?", "a*+", ".{0,3}?", `\b`, "(?="+g.word()+")", "(?!"+g.word()+")", "(?<="+g.word()+")",
			"(?<!"+g.word()+")", "(?>"+g.word()+"|a)", "(?-i:"+g.word()+")", "(?=.*"+g.word()+".*"+g.word()+")",
			"(?!.*?"+g.word()+"[ab]*$)")
	}
	return g.word()
}

// literalPattern returns a delimited pattern that begins with a group.
func (g *generator) literalPattern() string {
	text := pick(g, "", "^") + "(" + g.literalPart(2) + ")"
	for range 1 + g.IntN(4) {
		text += g.literalPart(2)
	}
	text += pick(g, "", "", "$", "$", "|^"+g.word()+".*"+g.word()+"$")
	flags := pick(g, "", "", "i", "m")
	if g.typ == dict.TypePCRE {
		flags += pick(g, "", "", "", "A", "U")
	}
	return "/" + text + "/" + flags
}

// nestedNetwork returns one of few networks, which contain and adjoin each other and reach both ends of the address space.
func (g *generator) nestedNetwork() string {
	switch g.IntN(3) {
	case 0:
		bits := g.IntN(5)
		return fmt.Sprintf("%d.0.0.0/%d", g.IntN(1<<bits)<<(8-bits), bits)
	case 1:
		bits := g.IntN(5)
		return fmt.Sprintf("255.255.255.%d/%d", 240+g.IntN(1<<bits)<<(4-bits), 28+bits)
	}
	return pick(g, "::/0", "::/1", "8000::/1", "::", "::/63", "::/64", "::/65", "0:0:0:1::/64", "::8000:0:0:0/65", "::ffff:0:0/96",
		"ffff:ffff:ffff:ffff::/64", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff")
}

// overlappingTable returns a valid table with negations, nested blocks and rules that match the same keys.
func (g *generator) overlappingTable() string {
	pattern := g.literalPattern
	if g.typ == dict.TypeCIDR {
		pattern = g.nestedNetwork
	}
	var text strings.Builder
	open := 0
	for i := range 1 + g.IntN(80) {
		switch n := g.IntN(40); {
		case n < 6 && g.typ != dict.TypeCIDR:
			fmt.Fprintf(&text, "if %s/%s%s/\n", pick(g, "", "", "!"), pick(g, "", "^"), g.word())
			open++
		case n < 8:
			fmt.Fprintf(&text, "if %s%s\n", pick(g, "", "!"), pattern())
			open++
		case n < 18 && open > 0:
			text.WriteString("endif\n")
			open--
		case n == 18 && open > 0:
			fmt.Fprintf(&text, "!%s r%d\n", pattern(), i)
		case n < 23 && g.typ == dict.TypeRegexp:
			fmt.Fprintf(&text, "%s%s/%s/ r%d\n", pattern(), pick(g, "!", "!!"), g.word(), i)
		default:
			fmt.Fprintf(&text, "%s r%d%s\n", pattern(), i, pick(g, "", "<$1>"))
		}
	}
	return text.String() + strings.Repeat("endif\n", open)
}

// overlappingKeys returns keys for an overlappingTable. One in ten is long enough for memoization.
func (g *generator) overlappingKeys(text string, count int) []string {
	if g.typ == dict.TypeCIDR {
		return append(SampleKeys(g.typ, []byte(text)), "0.0.0.0", "::")
	}
	keys := make([]string, count)
	for i := range keys {
		words := 1 + g.IntN(6)
		if i%10 == 0 {
			words = 100
		}
		for range words {
			keys[i] += g.word()
		}
	}
	return keys
}

// A scanner answers as Postfix does, by trying every entry in order. It uses neither the index nor the address ranges.
type scanner struct {
	parsedText
	matcher regex.Matcher
}

func newScanner(t *testing.T, typ, text string) *scanner {
	t.Helper()
	parsed, _, err := parse(nil, typ, []byte(text), true)
	if err != nil {
		t.Fatal(err)
	}
	return &scanner{parsedText: parsed}
}

// line returns the line of the first rule that matches, or 0.
func (s *scanner) line(key string, flags dict.Flags) (int, error) {
	s.matcher.Reset([]byte(key), 10_000_000)
	entries := s.outline.entries
	for i := 0; i < len(entries); i++ {
		matches, err := s.matches(i, key, flags)
		switch {
		case err != nil:
			return 0, err
		case !matches:
			i = int(entries[i].end) - 1
		case !entries[i].isIf:
			return int(entries[i].line), nil
		}
	}
	return 0, nil
}

func (s *scanner) matches(i int, key string, flags dict.Flags) (bool, error) {
	if cidr, ok := s.parser.(*cidrParser); ok {
		c := cidr.conditions[i]
		a, ok := parseAddress(key)
		return ok && a.Is4() == c.network.Addr().Is4() && c.network.Contains(a) != c.negated, nil
	}
	rule := s.parser.(*exprParser).rules[i]
	if flags&dict.NoRegSub != 0 && rule.result.highestGroup > 0 {
		return false, nil
	}
	for _, e := range []*expression{&rule.first, rule.second} {
		if e == nil {
			break
		}
		found, err := s.matcher.Match(e.re, nil)
		if err != nil || found == e.negated {
			return false, err
		}
	}
	return true, nil
}

var allTypes = []string{dict.TypeCIDR, dict.TypeRegexp, dict.TypePCRE}

// TestRules_EqualsScan ensures that the index and the address ranges choose the rule that a plain scan finds first.
func TestRules_EqualsScan(t *testing.T) {
	for _, typ := range allTypes {
		t.Run(typ, func(t *testing.T) {
			t.Parallel()
			g := &generator{Rand: rand.New(rand.NewPCG(2, 5)), typ: typ}
			lines := map[int]bool{}
			for range rounds(t, testkit.Size(40, 3000)) {
				text := g.overlappingTable()
				rules := compileOK(t, typ, text)
				plain := newScanner(t, typ, text)
				for _, key := range g.overlappingKeys(text, 60) {
					key += pick(g, "", "", "", "\n", "\nab")
					flags := pick(g, 0, 0, 0, dict.NoRegSub)
					want, err := plain.line(key, flags)
					if err != nil {
						t.Fatalf("scan for %q: %v\n%s", key, err, numbered(text))
					}
					got, err := rules.Match([]byte(key), flags)
					if err != nil || got.Line != want {
						t.Fatalf("key %q, flags %v: line %d, %v; want line %d\n%s", key, flags, got.Line, err, want, numbered(text))
					}
					lines[want] = true
				}
			}
			if len(lines) < 20 || !lines[0] {
				t.Errorf("only the lines %v have answered, which tests too little", lines)
			}
		})
	}
}

// TestRules_EqualsPostfix ensures that overlapping rules give the values of the genuine postmap, also for long keys.
func TestRules_EqualsPostfix(t *testing.T) {
	compareOverlappingRules(t, 2)
}

// TestRules_EqualsPostfixAtLength is TestRules_EqualsPostfix with more tables.
func TestRules_EqualsPostfixAtLength(t *testing.T) {
	testkit.Long(t)
	compareOverlappingRules(t, testkit.Size(8, 100))
}

func compareOverlappingRules(t *testing.T, tables int) {
	for _, typ := range allTypes {
		t.Run(typ, func(t *testing.T) {
			t.Parallel()
			dir := postfixDir(t)
			g := &generator{Rand: rand.New(rand.NewPCG(3, 5)), typ: typ}
			for range rounds(t, tables) {
				text := g.overlappingTable()
				keys := g.overlappingKeys(text, 100)
				want, _, gaveUp := genuine(t, dir, typ, text, keys)
				if gaveUp {
					continue // Postfix has then skipped a rule that may match.
				}
				rules := compileOK(t, typ, text)
				for _, key := range keys {
					got, err := rules.Match([]byte(key), 0)
					if err != nil || string(got.Value) != want[key] {
						t.Fatalf("key %q: %q, %v; postmap has %q\n%s", key, got.Value, err, want[key], numbered(text))
					}
				}
			}
		})
	}
}

// TestCompile_Deterministic ensures that every node builds the same index from the same text, and so counts the same steps.
func TestCompile_Deterministic(t *testing.T) {
	for _, typ := range allTypes {
		g := &generator{Rand: rand.New(rand.NewPCG(4, 5)), typ: typ}
		text := g.overlappingTable() + g.overlappingTable()
		if !reflect.DeepEqual(compileOK(t, typ, text), compileOK(t, typ, text)) {
			t.Errorf("two compilations of a %s table differ", typ)
		}
	}
}

// TestRules_Excerpt ensures that an excerpt with the matching rule and any others answers as the whole table does.
func TestRules_Excerpt(t *testing.T) {
	g := &generator{Rand: rand.New(rand.NewPCG(5, 5)), typ: dict.TypeCIDR}
	for range 20 {
		text := g.overlappingTable()
		rules := compileOK(t, g.typ, text)
		for _, key := range g.overlappingKeys(text, 0)[:2] {
			want, _ := rules.Match([]byte(key), 0)
			excerpt := string(rules.Excerpt([]int{g.IntN(80), want.Line, g.IntN(80), g.IntN(80)}))
			part := compileOK(t, g.typ, excerpt)
			if got, _ := part.Match([]byte(key), 0); got.Rule != want.Rule || part.Len() > 4 {
				t.Fatalf("key %s: rule %q, want %q\n%s\nfrom\n%s", key, got.Rule, want.Rule, excerpt, text)
			}
		}
	}
}
