package regex_test

import (
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"postraft/dict/pattern/internal/regex"
)

// unset stands for a group that has not taken part in a match.
const unset = "(unset)"

// A matchCase is one search and its result.
type matchCase struct {
	pattern string
	flags   regex.Flags
	key     string
	want    []string // the whole match, and then each group; nil if the key does not match
}

// A compiler is compilePCRE or compilePOSIX.
type compiler func(pattern string, flags regex.Flags) (*regex.Regex, error)

// checkMatches runs each search with groups and without. All searches share one Matcher, as the rules of a table do.
func checkMatches(t *testing.T, compile compiler, cases []matchCase) {
	t.Helper()
	var matcher regex.Matcher
	for _, c := range cases {
		re, err := compile(c.pattern, c.flags)
		if err != nil {
			t.Errorf("/%s/: %v", c.pattern, err)
			continue
		}
		matcher.Reset([]byte(c.key), math.MaxInt)
		found, err := matcher.Match(re, nil)
		if err != nil || found != (c.want != nil) {
			t.Errorf("/%s/ in %q: got %v, %v", c.pattern, c.key, found, err)
		}
		if !found {
			continue
		}

		bounds := make([]int, 2*(re.Groups()+1))
		_, err = matcher.Match(re, bounds)
		if got := groupTexts(c.key, bounds); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("/%s/ in %q: got %q, %v, want %q", c.pattern, c.key, got, err, c.want)
		}
	}
}

func groupTexts(key string, bounds []int) []string {
	var texts []string
	for group := range slices.Chunk(bounds, 2) {
		if group[0] < 0 {
			texts = append(texts, unset)
		} else {
			texts = append(texts, key[group[0]:group[1]])
		}
	}
	return texts
}

// TestMatch_PCRE ensures that each construct and flag of PCRE2 finds the match that pcre2pattern(3) describes.
func TestMatch_PCRE(t *testing.T) {
	checkMatches(t, compilePCRE, []matchCase{
		// Alternatives and groups.
		{pattern: `a|ab`, key: "ab", want: []string{"a"}},
		{pattern: `(a)|(b)`, key: "b", want: []string{"b", unset, "b"}},
		{pattern: `(?:(\w)-)+`, key: "a-b-", want: []string{"a-b-", "b"}},
		{pattern: `(a*)*b`, key: "aab", want: []string{"aab", ""}},
		{pattern: `(\w+)@\1`, key: "ann@ann", want: []string{"ann@ann", "ann"}},
		{pattern: `(?<user>a)\k<user>`, flags: regex.IgnoreCase, key: "aA", want: []string{"aA", "a"}},
		{pattern: `(a)?b\1`, key: "b"},

		// Quantifiers.
		{pattern: `a{2,3}`, key: "aaaa", want: []string{"aaa"}},
		{pattern: `a{2,}`, key: "a aaaa", want: []string{"aaaa"}},
		{pattern: `(?:ab){2}`, key: "ababab", want: []string{"abab"}},
		{pattern: `a{x}`, key: "a{x}", want: []string{"a{x}"}},
		{pattern: `<.+?>`, key: "<a><b>", want: []string{"<a>"}},
		{pattern: `<.+>`, flags: regex.Ungreedy, key: "<a><b>", want: []string{"<a>"}},
		{pattern: `<.+?>`, flags: regex.Ungreedy, key: "<a><b>", want: []string{"<a><b>"}},
		{pattern: `a++a`, key: "aaa"},
		{pattern: `(?>a|ab)c`, key: "abc"},

		// Assertions.
		{pattern: `a$`, key: "a\n", want: []string{"a"}},
		{pattern: `a$`, flags: regex.DollarEndOnly, key: "a\n"},
		{pattern: `a\z`, key: "a\n"},
		{pattern: `^b`, key: "a\nb"},
		{pattern: `^b$`, flags: regex.MultiLine, key: "a\nb\nc", want: []string{"b"}},
		{pattern: `^$`, flags: regex.MultiLine, key: "a\n"},
		{pattern: `b`, flags: regex.Anchored, key: "ab"},
		{pattern: `\bb.`, key: "_b1 b2", want: []string{"b2"}},
		{pattern: `\Bb.`, key: "b1 ab2", want: []string{"b2"}},
		{pattern: `\w(?=@)`, key: "ab@c", want: []string{"b"}},
		{pattern: `a(?!b).`, key: "ab ac", want: []string{"ac"}},
		{pattern: `(?<=ab|c)\d`, key: "b1 ab2", want: []string{"2"}},
		{pattern: `(?<!a)b.`, key: "ab1 b2", want: []string{"b2"}},

		// Classes, escapes and options.
		{pattern: `a.b`, key: "a\nb"},
		{pattern: `a.b`, flags: regex.DotAll, key: "a\nb", want: []string{"a\nb"}},
		{pattern: `[]a-c-]+`, key: "d]ac-d", want: []string{"]ac-"}},
		{pattern: `[^a]`, flags: regex.IgnoreCase, key: "Aab", want: []string{"b"}},
		{pattern: `[[:^alpha:]\s]+`, key: "a1 b", want: []string{"1 "}},
		{pattern: `[[:digit:]]+`, flags: regex.IgnoreCase, key: "a12", want: []string{"12"}},
		{pattern: `[[:upper:]]+`, flags: regex.IgnoreCase, key: "1aB", want: []string{"aB"}},
		{pattern: `\x41\101\t\cA`, key: "AA\t\x01", want: []string{"AA\t\x01"}},
		{pattern: `\Qa.\E+`, key: "ab a..", want: []string{"a.."}},
		{pattern: `@`, flags: regex.IgnoreCase, key: "`"},
		{pattern: `\xe4`, flags: regex.IgnoreCase, key: "\xc4"},
		{pattern: `(a(?i)b)c`, key: "aBC aBc", want: []string{"aBc", "aB"}},
		{pattern: `a b\  # comment`, flags: regex.Extended, key: "ab ", want: []string{"ab "}},
	})
}

// TestMatch_POSIX ensures that a match is the longest at the leftmost position, with the syntax of glibc.
func TestMatch_POSIX(t *testing.T) {
	checkMatches(t, compilePOSIX, []matchCase{
		{pattern: `a|ab|bcd`, key: "abcd", want: []string{"ab"}},
		{pattern: `(a|ab)(c|bcd)?`, key: "abcd", want: []string{"abcd", "a", "bcd"}},
		{pattern: `(.*)@(.*)`, key: "a@b@c", want: []string{"a@b@c", "a@b", "c"}},
		{pattern: `(a)\1`, flags: regex.IgnoreCase, key: "aA", want: []string{"aA", "a"}},
		{pattern: `a{,2}`, key: "aaa", want: []string{"aa"}},
		{pattern: `\<b.\>`, key: "ab1 b2c b3", want: []string{"b3"}},
		{pattern: `[\d]+`, key: `1\d`, want: []string{`\d`}},
		{pattern: `[][.-.][=a=]]+`, key: "b]-a", want: []string{"]-a"}},
		{pattern: `[[:lower:]]`, flags: regex.IgnoreCase, key: "1A", want: []string{"A"}},

		{pattern: `a$`, key: "a\n"},
		{pattern: `a.b`, key: "a\nb", want: []string{"a\nb"}},
		{pattern: `a.b`, flags: regex.MultiLine, key: "a\nb"},
		{pattern: `a[^x]b`, flags: regex.MultiLine, key: "a\nb"},
		{pattern: `^$`, flags: regex.MultiLine, key: "a\n", want: []string{""}},

		{pattern: `(a|b)+`, flags: regex.Basic, key: "(a|b)+", want: []string{"(a|b)+"}},
		{pattern: `\(a\|b\)\{2\}`, flags: regex.Basic, key: "aba", want: []string{"ab", "b"}},
		{pattern: `*a^`, flags: regex.Basic, key: "*a^", want: []string{"*a^"}},
	})
}

// TestCompile_Refusals ensures that a pattern is refused if it is invalid, or needs a part of PCRE2 that is not supported.
func TestCompile_Refusals(t *testing.T) {
	invalidInBoth := []string{`(a`, `[a`, `[b-a]`, `[[:nope:]]`, `a\`, `*a`, `a{2,1}`, `a{1,0}`, `a{65536}`, `(a)\2`}
	invalidInPCRE := []string{`a)`, `(?<=a+)b`, `(?<n>a)(?<n>b)`, `\k<n>`, `\x{100}`, `\y`, `[a-\Q`, `[a-\E`}
	unsupported := []string{`(a(?1))`, `(a)(?(1)b)`, `(?C1)`, `(*FAIL)`, `(?J)a`, `(?n)a`, `(?xx)a`, `\pL`, `a\Kb`, `[[:<:]]`}

	for _, pattern := range slices.Concat(invalidInBoth, invalidInPCRE, unsupported) {
		if _, err := compilePCRE(pattern, 0); err == nil {
			t.Errorf("compilePCRE accepts /%s/", pattern)
		}
	}
	for _, pattern := range append(invalidInBoth, `a{1`, `[[.ab.]]`, `[a-c-e]`) {
		if _, err := compilePOSIX(pattern, 0); err == nil {
			t.Errorf("compilePOSIX accepts /%s/", pattern)
		}
	}
}

// TestMatcher_Budget ensures that memoization keeps backtracking cheap, and that an unfinished search is an error, not a miss.
func TestMatcher_Budget(t *testing.T) {
	const budget = 200_000
	key := []byte(strings.Repeat("a", 100) + "!")
	for pattern, want := range map[string]error{
		`^(a|aa)+$`:   nil,
		`^(a*)*$`:     nil,
		`^(a|aa)+\1$`: regex.ErrLimit, // A back reference rules out memoization.
	} {
		re, err := compilePCRE(pattern, 0)
		if err != nil {
			t.Fatal(err)
		}
		var matcher regex.Matcher
		matcher.Reset(key, budget)
		found, err := matcher.Match(re, nil)
		if found || !errors.Is(err, want) || matcher.OverBudget() != (want != nil) {
			t.Errorf("/%s/: got %v, %v, want %v", pattern, found, err, want)
		}
	}
}

// TestSyntax_Literals ensures that a text counts as required only if no key can match without it.
func TestSyntax_Literals(t *testing.T) {
	for pattern, want := range map[string]regex.Literals{
		`^Subject:.*Casino`: {Prefixes: []string{"subject:"}, Required: [][]string{{"casino"}}},
		`^(From|To):`:       {Prefixes: []string{"from:", "to:"}},
		`poker|casino`:      {Required: [][]string{{"casino", "poker"}}},
		`casino|\d+`:        {},
		`(casino)*`:         {},
		`(?!casino)`:        {},
	} {
		syntax, err := regex.ParsePCRE(pattern, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := syntax.Literals(); !reflect.DeepEqual(got, want) {
			t.Errorf("/%s/: got %q, want %q", pattern, got, want)
		}
	}
}

// compilePCRE parses and compiles a pattern of PCRE2.
func compilePCRE(pattern string, flags regex.Flags) (*regex.Regex, error) {
	syntax, err := regex.ParsePCRE(pattern, flags)
	if err != nil {
		return nil, err
	}
	return syntax.Compile()
}

// compilePOSIX parses and compiles a POSIX pattern.
func compilePOSIX(pattern string, flags regex.Flags) (*regex.Regex, error) {
	syntax, err := regex.ParsePOSIX(pattern, flags)
	if err != nil {
		return nil, err
	}
	return syntax.Compile()
}
