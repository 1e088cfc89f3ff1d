package routing

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/route"
)

// questionMainCF is the fixed part of each site. All mail ends at the lab's sink.
const questionMainCF = `
mydestination =
local_recipient_maps =
virtual_mailbox_domains = boxes.test
virtual_mailbox_maps = proxy:raft:recipients
virtual_transport = smtp:[127.0.0.1]:2526
virtual_alias_maps = proxy:raft:aliases
relayhost = [127.0.0.1]:2526
smtpd_restriction_classes = anybody
anybody = permit
smtpd_peername_lookup = no
service_throttle_time = 1s
transport_retry_time = 1s
proxy_read_maps = proxy:raft:recipients proxy:raft:aliases proxy:raft:senders proxy:raft:greetings proxy:raft:networks
`

// A survey compares what check says about a random site with what genuine Postfix does.
type survey struct {
	experiment
	mainCF   string
	problems api.Problems // of the last check
}

// TestQuestions_LikePostfix ensures that check reports an open relay exactly if a stranger's message reaches the sink, and any other
// problem exactly if ordinary mail fails. A change must report a problem exactly if check newly does. PROBLEM_SEED chooses other sites.
func TestQuestions_LikePostfix(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("PROBLEM_SEED"), "1"), 10, 64)
	kit.Must(t, err)
	s := &survey{experiment: experiment{lab: newLab(t), site: &changingSite{}, seen: map[string]int{}}}
	s.lab.client.OnReview = func(review api.Review) { s.review = review }

	const changesPerSite = 12
	total := numberOfCases(t, 60)
	for i := uint64(0); s.seen["cases"] < total && !t.Failed(); i++ {
		s.start(rand.New(rand.NewPCG(seed, i)))
		s.compare()
		if len(s.problems) > 0 {
			continue
		}
		for range changesPerSite {
			s.change()
		}
	}
	t.Logf("%v", s.seen)
	if min(s.seen["open"], s.seen["failing"], s.seen["sound"]) < total/100 {
		t.Errorf("the cases are too one-sided: %v", s.seen)
	}
}

// start starts Postfix with sound tables and a random main.cf.
func (s *survey) start(random *rand.Rand) {
	s.lab.reset()
	s.site.random = random
	s.site.tables = map[string]map[string]string{
		"recipients": {"ann@boxes.test": "OK"},
		"aliases":    {"ann@boxes.test": "ann@boxes.test"},
		"senders":    {},
		"greetings":  {},
		"networks":   {"10.0.0.0/8": "OK"},
	}

	const guard = "reject_unauth_destination"
	pick := s.site.pick
	shuffled := func(more string) string {
		list := []string{"check_sender_access proxy:raft:senders", "check_helo_access proxy:raft:greetings", more}
		random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		return "permit_mynetworks " + strings.Join(list, " ")
	}
	s.mainCF = "mynetworks = " + pick("10.0.0.0/8", "proxy:raft:networks") + "\n" + pick(
		"smtpd_relay_restrictions =\nsmtpd_recipient_restrictions = "+shuffled(guard),
		"smtpd_relay_restrictions = "+shuffled(guard)+"\nsmtpd_recipient_restrictions = "+pick("", shuffled(guard)),
		"smtpd_relay_restrictions = "+shuffled("permit_auth_destination")+" reject",
		"smtpd_sender_restrictions = "+shuffled("reject_non_fqdn_sender"),
	) + "\nsmtpd_reject_unlisted_sender = " + pick("yes", "no") + "\n"
	if random.IntN(3) == 0 {
		s.mainCF += pick("mynetworks = 0.0.0.0/0", "mynetworks = 10.1.0.7/8", "mynetworks = 10.0.0.0/8 192.0.2.5/24", "relay_domains = static:all",
			"content_filter = scanner:[127.0.0.1]:10024", "relayhost = [127.0.0.1:2526]", "virtual_transport = dovecot") + "\n"
	}
	s.lab.configure(questionMainCF+s.mainCF, "25 inet n - n - - smtpd\n127.0.0.1:2525 inet n - n - - smtpd -o mynetworks=0.0.0.0/0\n")
	for name := range s.site.tables {
		s.upload(name)
	}
	s.lab.startPostfix()
}

// change makes a random change of a sound site, and reverts it if it causes a problem.
func (s *survey) change() {
	pick := s.site.pick
	action := pick("OK", "OK", "anybody", "REJECT", "DUNNO", "permit_auth_destination", "")
	mailbox := pick("ann", "bob") + "@boxes.test"
	choices := []edit{
		{table: "senders", key: pick("boxes.test", "friend@", "partner.test"), value: action},
		{table: "senders", key: "<>", value: pick(action, "REJECT")},
		{table: "greetings", key: pick("partner.test", "pc.partner.test"), value: action},
		{table: "networks", key: pick("0.0.0.0/0", "128.0.0.0/1", "192.0.2.0/24"), value: pick("OK", "REJECT")},
		{table: "recipients", key: "bob@boxes.test", value: "OK"},
		{table: "aliases", key: "@boxes.test", value: "all@far.test"},
		{table: "aliases", key: mailbox, value: pick(mailbox, "")},
	}
	chosen := choices[s.site.random.IntN(len(choices))]
	if chosen.value == mailbox && s.site.tables["recipients"][mailbox] == "" {
		return // The sink takes any address, so it cannot show that this one is missing.
	}
	edits, revert := s.site.apply([]edit{chosen})
	if len(edits) == 0 {
		return
	}
	s.review = api.Review{}
	s.upload(chosen.table)
	reviewed := s.review.Problems
	s.compare()
	if !slices.Equal(identify(reviewed), identify(s.problems)) {
		s.lab.t.Errorf("%v reports %v, but check then %v\n%s%v", chosen, reviewed, s.problems, s.mainCF, s.site.tables)
	}
	if len(s.problems) > 0 {
		s.revert(revert)
	}
}

func identify(problems api.Problems) []string {
	var ids []string
	for _, problem := range problems {
		ids = append(ids, fmt.Sprint(problem.Kind, " ", problem.Table, " ", problem.Key))
	}
	return slices.Sorted(slices.Values(ids))
}

// compare checks the site, and compares the result with real messages.
func (s *survey) compare() {
	review, err := s.lab.client.Check(s.lab.t.Context(), nil)
	kit.Must(s.lab.t, err)
	s.problems = review.Problems
	saysOpen := slices.ContainsFunc(s.problems, func(p api.Problem) bool { return p.Kind == api.OpenRelay })
	saysFailing := slices.ContainsFunc(s.problems, func(p api.Problem) bool { return p.Kind != api.OpenRelay })

	var forged []route.Mail
	for _, sender := range []string{"x@sender.test", "ann@boxes.test", "friend@sender.test", "x@partner.test", "<>"} {
		for _, helo := range []string{"mail.sender.test", "pc.partner.test", "partner.test"} {
			forged = append(forged, route.Mail{Client: outsideClient, Helo: helo, From: sender, To: "victim@far.test"})
		}
	}
	ordinary := []route.Mail{
		{Client: insideClient, Helo: "pc.corp.test", From: "ann@boxes.test", To: "friend@far.test"},
		{Client: outsideClient, Helo: "mail.sender.test", From: "<>", To: "ann@boxes.test"},
	}
	for mailbox := range s.site.tables["recipients"] {
		ordinary = append(ordinary, route.Mail{Client: outsideClient, Helo: "mail.sender.test", From: "x@sender.test", To: mailbox})
	}
	arrived := s.deliver(slices.Concat(forged, ordinary))
	isOpen := slices.Contains(arrived[:len(forged)], true)
	isFailing := slices.Contains(arrived[len(forged):], false)

	if saysOpen != isOpen || saysFailing != isFailing {
		s.lab.t.Errorf("Postfix is open: %v, and loses mail: %v, but check finds %v\n%s%v", isOpen, isFailing, s.problems, s.mainCF, s.site.tables)
	}
	s.seen["cases"]++
	switch {
	case isOpen:
		s.seen["open"]++
	case isFailing:
		s.seen["failing"]++
	default:
		s.seen["sound"]++
	}
}

// deliver sends messages, and reports for each whether the sink has got it for its own recipient.
func (s *survey) deliver(mails []route.Mail) []bool {
	s.round++
	for i, mail := range mails {
		s.lab.send(question{Mail: mail, port: "25"}, s.messageID(strconv.Itoa(i)), false)
	}
	s.awaitQueue()
	fates := s.fatesOfRound()
	arrived := make([]bool, len(mails))
	for i, mail := range mails {
		f := fates[s.messageID(strconv.Itoa(i))]
		arrived[i] = f != nil && len(f.copies) == 1 && strings.HasPrefix(f.copies[0], mail.To+" "+string(route.StatusDelivered))
	}
	return arrived
}
