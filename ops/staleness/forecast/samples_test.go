package forecast

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"postraft/dict/stale"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
	"postraft/ops/staleness/stalerule"
)

// keyLists implements Tables with the keys of each table, in order.
type keyLists map[string][]string

func (k keyLists) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	return nil, slices.Contains(k[table], string(key)), nil
}

func (k keyLists) Entries(table string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for _, key := range k[table] {
			if !yield([]byte(key), nil) {
				return
			}
		}
	}
}

// TestSampleDomains ensures that only domains with unknown recipients are traced, and that one is invented only if some may be hidden.
func TestSampleDomains(t *testing.T) {
	class := stalerule.Class{Lists: []stalerule.DomainSource{{DomainPattern: stale.DomainPattern{RaftTable: "t"}}}}
	manyAliases := strings.Repeat("ann@a.test ", maxScannedKeys)
	for name, test := range map[string]struct{ keys, want string }{
		"many domains":      {keys: "a.test b.test c.test d.test", want: "a.test b.test c.test"},
		"catch-all":         {keys: "@a.test a.test b.test", want: "b.test"},
		"subdomains":        {keys: ".a.test", want: inventedDomain},
		"only aliases":      {keys: manyAliases},
		"beyond the search": {keys: manyAliases + "z.test", want: inventedDomain},
	} {
		var got []string
		for _, sample := range sampleDomains(class, keyLists{"t": strings.Fields(test.keys)}) {
			got = append(got, sample.name)
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// TestNearbyClients ensures that one of the traced clients is trusted.
func TestNearbyClients(t *testing.T) {
	for networks, want := range map[string]string{
		"cidr:/networks":           "[127.0.0.1]",
		"192.0.2.0/24 127.0.0.0/8": "[127.0.0.1]",
		"192.0.2.7 192.0.2.8":      "[127.0.0.1 192.0.2.7]",
	} {
		config := conf.Load(conf.Source{Parameters: map[string]string{"mynetworks": networks}})
		if got := fmt.Sprint(nearbyClients(config.Master())); got != want {
			t.Errorf("%s: got %s, want %s", networks, got, want)
		}
	}
}

// TestIsInternal ensures that only the services behind postscreen(8) or a content filter are left out.
func TestIsInternal(t *testing.T) {
	const loopback = "127.0.0.1:10025 inet n - n - - smtpd"
	for line, want := range map[string]bool{
		"smtpd pass - - n - - smtpd":                   true,
		"smtp inet n - n - - smtpd -o content_filter=": false,
		loopback:                              false,
		loopback + " -o content_filter=":      true,
		loopback + " -o content_filter=scan:": false,
		loopback + " -o receive_override_options=no_unknown_recipient_checks": true,
	} {
		loaded, err := mta.LoadOffline(t.Context(), hosttest.PostfixConfig(t, "inet_interfaces = all\n", line+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		if got := isInternal(loaded.Config.Services()[0]); got != want {
			t.Errorf("%s: got %v", line, got)
		}
	}
}
