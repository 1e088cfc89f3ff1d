package route_test

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/route"
)

// TestWithListCache_EqualsNewTracer ensures that the result of a trace does not depend on the earlier traces that have used its cache,
// although each has other tables, another caller and another message.
func TestWithListCache_EqualsNewTracer(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	plain := site{params: params{"sender_dependent_relayhost_maps": "hash:hosts"}}.tracer(t)
	cached := plain.WithListCache()
	baseLookup := plain.Lookup

	for range 500 {
		alias := pick("ann@box.test", "ann@box.test, friend@far.test", "sales@alias.test", "gone@box.test")
		failing := pick("", "", "hash:virtual", "hash:mailboxes")
		lookup := func(query route.Query) (route.Answer, error) {
			switch {
			case query.Table == failing:
				return route.Answer{}, dict.ErrRetry
			case query.Table == "hash:hosts":
				return route.Answer{Found: true, Value: "[smart.test]"}, nil
			case query.Table == "hash:virtual" && query.Key == "sales@alias.test":
				return route.Answer{Found: true, Value: alias}, nil
			default:
				return baseLookup(query)
			}
		}
		foreignDomain := pick("@none.test", "@none.test", "@box.test")
		isForeign := func(address string) bool { return strings.HasSuffix(address, foreignDomain) }
		for _, tracer := range []*route.Tracer{&plain, &cached} {
			tracer.Lookup = lookup
			tracer.Foreign = isForeign
		}

		mail := route.Mail{To: pick("sales@alias.test", "ann@box.test", "nobody@local.test", "friend@far.test"), From: pick("", "jo@far.test")}
		got, gotErr := cached.TraceTables(mail)
		want, wantErr := plain.TraceTables(mail)
		if gotErr != nil || wantErr != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v:\n got %+v, %v\nwant %+v, %v", mail, got, gotErr, want, wantErr)
		}
		if got, want := cached.Destinations(mail.To), plain.Destinations(mail.To); !reflect.DeepEqual(got, want) {
			t.Fatalf("%s:\n got %+v\nwant %+v", mail.To, got, want)
		}
	}
}
