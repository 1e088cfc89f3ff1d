package pattern

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern/internal/regex"
)

// numberedRules returns count copies of a format, in which each # is replaced by the number of the copy.
func numberedRules(format string, count int) string {
	var text strings.Builder
	for i := range count {
		text.WriteString(strings.ReplaceAll(format, "#", fmt.Sprint(i)) + "\n")
	}
	return text.String()
}

// TestRules_SkipsRules ensures that a lookup in a table of 1000 rules takes fewer steps than there are rules.
func TestRules_SkipsRules(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ typ, format, key string }{
		{dict.TypePCRE, `/^Received:.*\.sender#\.example\.net/ r#`, "Received: from a.sender777.example.net"},
		{dict.TypePCRE, `/^Subject:.*\bw#\b/ r#`, "Subject: the word W777 and others"},
		{dict.TypePCRE, `/^(From|Reply-To):.*@(a#|b#)\.(com|net)>?$/i r#`, "Reply-To: <x@b777.net>"},
		{dict.TypePCRE, `/^Subject:.*x#y|^From:.*y#x/ r#`, "Subject: x777y"},
		{dict.TypePCRE, `/^(?=.*w#x)(?!.*free)/ r#`, "a w777x"},
		{dict.TypeRegexp, `/.*@host#\.example$/!/^postmaster@/ r#`, "ann@host777.example"},
		{dict.TypeRegexp, `/(^|\.)d[i1]al#\.example$/ r#`, "x.d1al777.example"},
		{dict.TypeRegexp, "if /\\.isp#\\.example$/\n!/^mail/ r#\nendif", "dsl.isp777.example"},
		{dict.TypeRegexp, "if !/^mail/\n/\\.isp#\\.example$/ r#\nendif", "dsl.isp777.example"},
	} {
		rules := compileOK(t, test.typ, numberedRules(test.format, 1000))
		if m, err := rules.MatchWithin([]byte(test.key), 0, 999); err != nil || string(m.Value) != "r777" {
			t.Errorf("%s: %q, %v", test.format, m.Value, err)
		}
	}
}

// TestRules_LinearWork ensures that the work for a long key is a small multiple of its length, also where plain backtracking
// would take quadratic or exponential time. The keys contain the literals of the rules, so that the rules run.
func TestRules_LinearWork(t *testing.T) {
	t.Parallel()
	addresses := "To: <a@b.top>" + strings.Repeat(",\n <person@example.com>", 1400)
	letters := "bcd x!" + strings.Repeat("a", 16_000) + "-"
	words := strings.ReplaceAll(numberedRules("p#", 500), "\n", "|")
	for _, test := range []struct {
		typ, rule, key string
		stepsPerByte   int
	}{
		{dict.TypeRegexp, `/.*@.*\.(top|xyz)>?$/ x`, addresses, 6},
		{dict.TypeRegexp, `/(.*)@(.*)\.(top|xyz)>?$/ $1`, addresses, 6},
		{dict.TypePCRE, `/.*?@.*?\.top$/ x`, addresses, 6},
		{dict.TypePCRE, `/(?<!x)\w+@.*@.*\.top(?!>)/ x`, addresses, 10},
		{dict.TypePCRE, `/^((?!\.xyz).)*\.top$/ x`, addresses, 15},
		{dict.TypeRegexp, `/(` + words + `top)[0-9]{9}/ x`, addresses, 10},
		{dict.TypePCRE, `/^(?!.*\.xyz)(?=.*@.*@.*\.top)/ x`, addresses, 10},
		{dict.TypePCRE, `/[a-z]+[0-9]/ x`, letters, 2},
		{dict.TypePCRE, `/!(a+)+$/ x`, letters, 20},
		{dict.TypePCRE, `/!(a|aa)+$/ x`, letters, 20},
		{dict.TypePCRE, `/!(a*)*$/ $1`, letters, 20},
		{dict.TypePCRE, `/(a+a+)+x/ x`, letters, 40},
		{dict.TypePCRE, `/(.*)(.*)(.*)(.*)(.*)x$/ <$5>`, letters, 30},
		{dict.TypeRegexp, `/!(a|aa)*(a|aa)*(a|aa)*$/ <$1>`, letters, 50},
		{dict.TypeRegexp, `/(a|b|ab)*bc{1,200}d$/ <$1>`, letters, 20},
	} {
		rules := compileOK(t, test.typ, test.rule+"\n")
		if m, err := rules.MatchWithin([]byte(test.key), 0, test.stepsPerByte*len(test.key)); err != nil || m.Found {
			t.Errorf("%.60s: found %v, %v", test.rule, m.Found, err)
		}
	}
}

// TestRules_Runaway ensures that runaway backtracking ends at the limit, with an error that names the rule but not the key.
func TestRules_Runaway(t *testing.T) {
	t.Parallel()
	rules := compileOK(t, dict.TypePCRE, "/^b/ x\n# comment\n"+`/^(a+(?=[^@]*+))+\1$/ x`+"\n/a/ later\n")

	// Postfix answers this key, although it takes hundreds of thousands of steps.
	if m, err := rules.Match([]byte(strings.Repeat("a", 15)+"!"), 0); err != nil || m.Line != 4 {
		t.Errorf("a short key: %+v, %v", m, err)
	}

	// The look-ahead spends the steps in bytes.IndexByte, which the race detector does not slow down.
	key := strings.Repeat("a", 60) + strings.Repeat("!", 16_000)
	_, err := rules.MatchWithin([]byte(key), 0, maxSteps-1)
	var limit *LimitError
	if !errors.As(err, &limit) || limit.Line != 3 {
		t.Fatalf("got %v, want a LimitError for line 3", err)
	}
	if !errors.Is(err, dict.ErrRetry) || !errors.Is(err, regex.ErrLimit) || errors.Is(err, ErrOverBudget) {
		t.Errorf("%v is of the wrong kind", err)
	}
	if strings.Contains(err.Error(), "aaa") {
		t.Errorf("%v shows the key", err)
	}
}

// TestRules_BudgetEndsExpensiveRules ensures that every kind of expensive work is counted, so that a budget ends it.
func TestRules_BudgetEndsExpensiveRules(t *testing.T) {
	t.Parallel()
	letters := "!by" + strings.Repeat("a", 2000) + "-"
	for _, test := range []struct{ typ, text string }{
		{dict.TypePCRE, `/y(?=(a+)+$)/ x`},
		{dict.TypePCRE, `/(?>(a+)+)b/ x`},
		{dict.TypePCRE, `/a.{1,500}.{1,500}.{1,500}b/ x`},
		{dict.TypePCRE, `/a{1000}b|y$/ x`},
		{dict.TypePCRE, "/" + strings.Repeat("(a)?", 990) + "(?!x)y$/ x"},
		{dict.TypeRegexp, `/(a{1,200}){1,150}b/ $1`},
		{dict.TypeRegexp, `/y(a*)*\1(a*)*\2!$/ x`},
		{dict.TypeRegexp, numberedRules(`/[0-9]{1,#1}/ x`, 100)},
	} {
		rules := compileOK(t, test.typ, test.text+"\n")
		if _, err := rules.MatchWithin([]byte(letters), 0, InlineBudget); !errors.Is(err, ErrOverBudget) {
			t.Errorf("%.60s: %v, want ErrOverBudget", test.text, err)
		}
	}
}

// TestRules_MatchWithin ensures that each budget gives either ErrOverBudget or the answer of Match, never a wrong miss.
func TestRules_MatchWithin(t *testing.T) {
	t.Parallel()
	rules := compileOK(t, dict.TypePCRE, "if !/[0-9]{3}/\n/^(.*)@.*\\.org$/ <$1>\nendif\n!/[a-z]\\.[a-z]/ other\n")
	for key, want := range map[string]string{"ann@example.org": "<ann>", "ann123@example.org": "", "ann": "other"} {
		answered := false
		for budget := range 300 {
			m, err := rules.MatchWithin([]byte(key), 0, budget)
			if errors.Is(err, ErrOverBudget) && !answered {
				continue
			}
			if err != nil || budget == 0 || string(m.Value) != want {
				t.Fatalf("%s within %d steps: %q, %v", key, budget, m.Value, err)
			}
			answered = true
		}
		if !answered {
			t.Errorf("%s has no answer within 300 steps", key)
		}
	}
}

// TestRules_LongHeaderOfOtherName ensures that anchored rules do not cause a search through a key that begins otherwise.
func TestRules_LongHeaderOfOtherName(t *testing.T) {
	t.Parallel()
	text := numberedRules(`/^Received:.*\.sender#\.example/ x`, 50) + "if /^Subject:/\n" + numberedRules("/word#/ x", 50) + "endif\n"
	rules := compileOK(t, dict.TypePCRE, text)
	key := []byte("To: " + strings.Repeat("word1.sender1.example ", 1000))
	if m, err := rules.MatchWithin(key, 0, len(key)); err != nil || m.Found {
		t.Errorf("%+v, %v", m, err)
	}
}

// TestRules_Bytes ensures that the estimate is within a tenth of the memory that compiled rules keep alive.
func TestRules_Bytes(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // The second collection empties the pools.
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for _, test := range []struct{ typ, format string }{
		{dict.TypeCIDR, "2001:db8:#::/64 REJECT network #"},
		{dict.TypePCRE, `/^Received:.*\.sender#\.example\.net/ REJECT`},
		{dict.TypeRegexp, `/^([a-z]+)[0-9]{1,3}@(a#|b#)\.example$/!/^test/ $1@host#`},
	} {
		text := numberedRules(test.format, 1000)
		before := heap()
		rules := compileOK(t, test.typ, text)
		measured := heap() - before
		if estimate := rules.Bytes(); estimate < measured*9/10 || estimate > measured*11/10 {
			t.Errorf("%s: estimate of %d bytes, measured %d", test.format, estimate, measured)
		}
		runtime.KeepAlive(text)
	}
}
