package rehearsal

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/proxy"
)

// The site of these tests relays for one domain, whose recipients are on a server.
const (
	boxes  = "mysql:/boxes.cf"
	mainCF = "compatibility_level = 3.6\nmyhostname = mx.test\nmydestination =\nalias_maps =\nrelay_domains = example.com\n" +
		"relay_recipient_maps = proxy:" + boxes + "\n"
	masterCF = "smtp inet n - n - - smtpd\ncleanup unix n - n - 0 cleanup\nqmgr unix n - n 300 1 qmgr\nrewrite unix - - n - - trivial-rewrite\n" +
		"proxymap unix - - n - - proxymap\nrelay unix - - n - - smtp\nsmtp unix - - n - - smtp\nerror unix - - n - - error\n"
)

// A scriptedCopy implements CopyKeeper for the table boxes.
type scriptedCopy struct {
	answer  func(key string) (fallback.Answer, error)
	suspect string // the table whose server is in trouble, if any

	contradicted map[string]fallback.Answer // gets the server's answers, unless it is nil
}

func (scriptedCopy) Has(table string) bool                          { return table == boxes }
func (c scriptedCopy) IsSuspect(table string) bool                  { return table == c.suspect }
func (scriptedCopy) Copies() fallback.Copies                        { return nil }
func (scriptedCopy) Predict(proxy.SimulatedLookup) proxy.Prediction { return proxy.Prediction{} }
func (c scriptedCopy) Lookup(_ string, key []byte) (fallback.Answer, error) {
	return c.answer(string(key))
}

func (c scriptedCopy) Contradict(_ context.Context, _ string, ofServer map[string]fallback.Answer) {
	if c.contradicted != nil {
		maps.Copy(c.contradicted, ofServer)
	}
}

func likeServer(key string) (fallback.Answer, error) {
	return fallback.Answer{Found: key == "postmaster@example.com", Value: "OK"}, nil
}

// TestSite_Rehearse ensures that mail to existing recipients is said to be accepted only if the copy answers it as the server does.
func TestSite_Rehearse(t *testing.T) {
	loaded, err := mta.LoadOffline(t.Context(), hosttest.PostfixConfig(t, mainCF, masterCF))
	if err != nil {
		t.Fatal(err)
	}
	state := fsm.New(fsm.Options{}).State()
	server := func(query route.Query) (route.Answer, error) {
		answer, err := likeServer(query.Key)
		return route.Answer{Found: answer.Found, Value: answer.Value}, err
	}
	for want, answer := range map[string]func(string) (fallback.Answer, error){
		"mail to existing recipients is accepted": likeServer,
		"differs from the server":                 func(string) (fallback.Answer, error) { return fallback.Answer{}, nil },
		"has answered no lookup":                  func(string) (fallback.Answer, error) { return fallback.Answer{}, dict.ErrRetry },
	} {
		s := site{
			Setup:         mta.Setup{Config: loaded.Config},
			state:         state,
			differences:   differences{},
			copies:        scriptedCopy{answer: answer},
			nonRaftTracer: route.Tracer{Lookup: server},
		}
		found := s.rehearse(s.sampleMessages(), []string{boxes})
		got := api.Dependency{Rehearsal: &found.counts}
		for _, obstacle := range found.obstacles {
			got.Obstacles = append(got.Obstacles, obstacle)
		}
		if !strings.Contains(got.String(), want) {
			t.Errorf("got %q, want %q", got, want)
		}
		differs := slices.ContainsFunc(s.differences[boxes], func(query route.Query) bool { return query.Key == "postmaster@example.com" })
		if differs != strings.HasPrefix(want, "differs") {
			t.Errorf("%s: the differences are %v", want, s.differences)
		}
	}
}

// A deferringCopy defers the last miss for each unknown recipient in example.com, and in the virtual alias domain alias.example.
type deferringCopy struct {
	scriptedCopy
}

func (deferringCopy) Predict(lookup proxy.SimulatedLookup) proxy.Prediction {
	if lookup.Answer.Found {
		return proxy.Prediction{}
	}
	key := string(lookup.Query.Key)
	if key == "@alias.example" || strings.HasSuffix(key, "@example.com") && !strings.HasPrefix(key, "postmaster@") {
		return proxy.Prediction{Deferral: stale.ErrUnknownRecipient}
	}
	return proxy.Prediction{}
}

// TestSite_AliasDomain ensures that an invented user in an alias domain is no existing recipient, whereas an alias to an unlisted address
// is.
func TestSite_AliasDomain(t *testing.T) {
	const aliasesOnServer = "compatibility_level = 3.6\nmyhostname = mx.test\nmydestination =\nalias_maps =\nvirtual_alias_domains =\n" +
		"relay_domains = example.com, old.example\nvirtual_alias_maps = proxy:" + boxes + "\n"
	loaded, err := mta.LoadOffline(t.Context(), hosttest.PostfixConfig(t, aliasesOnServer, masterCF))
	if err != nil {
		t.Fatal(err)
	}
	aliases := map[string]string{"@old.example": "@example.com", "info@old.example": "gone@example.com"}
	answer := func(key string) (fallback.Answer, error) {
		return fallback.Answer{Found: aliases[key] != "", Value: aliases[key]}, nil
	}
	server := func(query route.Query) (route.Answer, error) {
		return route.Answer{Found: aliases[query.Key] != "", Value: aliases[query.Key]}, nil
	}
	s := site{
		Setup:         mta.Setup{Config: loaded.Config},
		state:         fsm.New(fsm.Options{}).State(),
		differences:   differences{},
		copies:        deferringCopy{scriptedCopy{answer: answer}},
		nonRaftTracer: route.Tracer{Lookup: server},
	}
	for recipient, wantObstacles := range map[string]int{"nobody@old.example": 0, "info@old.example": 1} {
		message := s.sampleMessages()[0]
		message.To = recipient
		if found := s.rehearse([]route.Mail{message}, []string{boxes}); len(found.obstacles) != wantObstacles {
			t.Errorf("%s has the obstacles %+v", recipient, found.obstacles)
		}
	}
}

// TestSite_UnvalidatedRecipient ensures that mail for an unknown recipient is no existing recipient, although sendmail(1) or smtpd(8)
// accepts it.
func TestSite_UnvalidatedRecipient(t *testing.T) {
	withAliases := mainCF + "smtpd_reject_unlisted_recipient = no\nvirtual_alias_domains = alias.example\n" +
		"virtual_alias_maps = proxy:" + boxes + "\n"
	loaded, err := mta.LoadOffline(t.Context(), hosttest.PostfixConfig(t, withAliases, masterCF+"pickup unix n - n 60 1 pickup\n"))
	if err != nil {
		t.Fatal(err)
	}
	s := site{
		Setup:         mta.Setup{Config: loaded.Config},
		state:         fsm.New(fsm.Options{}).State(),
		differences:   differences{},
		copies:        deferringCopy{scriptedCopy{answer: func(string) (fallback.Answer, error) { return fallback.Answer{}, nil }}},
		nonRaftTracer: route.Tracer{Lookup: func(route.Query) (route.Answer, error) { return route.Answer{}, nil }},
	}
	local := route.Mail{Service: "pickup/unix", From: outsideSender, To: "nobody@example.com"}
	bySMTP := route.Mail{Service: "smtp/inet", From: outsideSender, To: local.To}
	inAliasDomain := route.Mail{Service: "smtp/inet", From: outsideSender, To: "nobody@alias.example"}
	if found := s.rehearse([]route.Mail{local, bySMTP, inAliasDomain}, []string{boxes}); len(found.obstacles) > 0 || found.counts.Messages > 0 {
		t.Errorf("the result is %+v", found)
	}
}
