package routing

import (
	"cmp"
	"os"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestRoute_LikePostfix ensures that route predicts the reply and the destination of every copy of real messages, with
// random configurations. ROUTE_SEED chooses other ones.
func TestRoute_LikePostfix(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("ROUTE_SEED"), "1"), 10, 64)
	kit.Must(t, err)
	l := newLab(t)
	l.network.serveFilter(10024, 10025)

	// A site whose SMTP server does not start gets only a few messages, so more sites may be needed to reach the total.
	sites, messagesPerSite, total := testkit.Size(6, 40), testkit.Size(30, 50), testkit.Size(0, 2000)
	seen := make(map[string]int)
	for i := 0; i < sites || seen["messages"] < total; i++ {
		l.reset()
		site := newRandomSite(l, seed, i)
		l.startPostfix()

		c := newComparison(l, seen)
		for range messagesPerSite {
			c.ask(site.question())
			if t.Failed() {
				break
			}
		}
		c.finish()
		if t.Failed() {
			l.dump()
			t.Fatalf("seed %d, site %d, with the tables:\n%s", seed, i, strings.Join(site.tables, "\n"))
		}
		seen["sites"]++
	}

	t.Logf("%v", seen)
	for _, what := range []string{
		"accepted", "rejected", "deferred", "several copies", "copy delivered", "copy bounced", "copy deferred", "conditions",
		"problems", "re-injection", "submission", "virtual_alias_maps", "alias_maps", "transport_maps",
		"smtpd_recipient_restrictions",
	} {
		if seen[what] < seen["messages"]/100 {
			t.Errorf("only %d of %d messages have: %s", seen[what], seen["messages"], what)
		}
	}
}
