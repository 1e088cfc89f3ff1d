package pattern

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict"
)

// A hostileLookup is a rule with a key for which plain backtracking would take polynomial or exponential time.
type hostileLookup struct{ typ, rule, key string }

func hostileLookups() []hostileLookup {
	long := strings.Repeat("a", 100_000)
	return []hostileLookup{
		{dict.TypePCRE, "/^(a+)+$/ x", strings.Repeat("a", 3000) + "!"},
		{dict.TypePCRE, "/^(a|aa)+$/ x", strings.Repeat("a", 3000) + "!"},
		{dict.TypePCRE, "/^(a*)*$/ x", strings.Repeat("a", 40) + "!"},
		{dict.TypePCRE, `/^(a+)+\1!$/ x`, strings.Repeat("a", 40)},
		{dict.TypePCRE, "/^(?=(a+)+$)/ x", strings.Repeat("a", 40) + "!"},
		{dict.TypePCRE, "/(x+x+)+y/ x", strings.Repeat("x", 60)},
		{dict.TypePCRE, "/(.*)(.*)(.*)(.*)(.*)x$/ <$5>", long},
		{dict.TypePCRE, "/(?>(a+)+)b/ x", long[:16<<10]},
		{dict.TypePCRE, "/a.{1,500}.{1,500}.{1,500}b/ x", long[:16<<10]},
		{dict.TypePCRE, "/" + strings.Repeat("(a)?", 990) + "(?!x)y/ x", strings.Repeat("ay", 8<<10)},
		{dict.TypeRegexp, "/(a{1,200}){1,150}b/ $1", long[:16<<10]},
		{dict.TypeRegexp, "/^(a|aa)*(a|aa)*(a|aa)*$/ <$1>", strings.Repeat("a", 5000) + "!"},
		{dict.TypeRegexp, `/^(a*)*\1(a*)*\2!$/ x`, long},
		{dict.TypeRegexp, "/(a|b|ab)*bc{1,200}d/ <$1>", long},
	}
}

// TestRules_Hostile ensures that a hostile lookup ends within a quarter of a second, with an answer or with a temporary error that
// names the rule. Computing is counted in steps, and waiting shows on the simulated clock.
func TestRules_Hostile(t *testing.T) {
	const stepLimit = 60_000_000 // A step takes about 4 ns.
	synctest.Test(t, func(t *testing.T) {
		for _, lookup := range hostileLookups() {
			rules := compileOK(t, lookup.typ, lookup.rule+"\n")
			began := time.Now()
			if _, err := rules.MatchWithin([]byte(lookup.key), 0, stepLimit); errors.Is(err, ErrOverBudget) {
				t.Errorf("%.60s takes more than %d steps", lookup.rule, stepLimit)
				continue
			}
			_, err := rules.Match([]byte(lookup.key), 0)
			if err != nil && (!errors.Is(err, dict.ErrRetry) || !strings.Contains(err.Error(), "line 1")) {
				t.Errorf("%.60s: %v", lookup.rule, err)
			}
			if waited := time.Since(began); waited > 0 {
				t.Errorf("%.60s has waited for %v", lookup.rule, waited)
			}
		}
	})
}

// BenchmarkHostile measures the lookups of TestRules_Hostile on the real clock.
func BenchmarkHostile(b *testing.B) {
	for _, lookup := range hostileLookups() {
		rules, err := Compile(lookup.typ, []byte(lookup.rule+"\n"))
		if err != nil {
			b.Fatal(err)
		}
		key := []byte(lookup.key)
		b.Run(fmt.Sprintf("%s:%.30s", lookup.typ, lookup.rule), func(b *testing.B) {
			for b.Loop() {
				rules.Match(key, 0)
			}
		})
	}
}
