package routing

import (
	"encoding/base64"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"postraft/ops/route"
)

// This file has the steps of TestPeople_LikePostfix that use the smaller forms of the console. Each is undone afterwards, so that the test
// keeps knowing who is who.

// formSteps returns one step for each form.
func (s *staffTrial) formSteps() []func() {
	return []func(){s.takeHoliday, s.forwardMember, s.addAlias, s.editList, s.renameProtectedList, s.removeRecipient, s.replaceRecipient,
		s.importAliases, s.deleteSelected, s.blockSender, s.addDomain, s.removeDomain}
}

// takeHoliday forwards the mail for the short name, which must spare the namesake and needs no question.
func (s *staffTrial) takeHoliday() {
	traveller, namesake := s.shortName.mailbox+"@corp.test", s.namesake()+"@corp.test"
	done := s.submitAndCompare("/tables/virtual/forward", "to=heir@far.test&until=2099-01-08&address="+traveller)
	if !slices.Equal(s.mail[traveller], []string{"heir@far.test"}) || !slices.Equal(s.mail[namesake], []string{namesake}) {
		s.lab.t.Errorf("during the holiday of %s, mail goes to %v, and that of %s to %v", traveller, s.mail[traveller], namesake, s.mail[namesake])
	}
	if len(done.questions) > 0 {
		s.lab.t.Errorf("the harmless forward of %s has the questions %q", traveller, done.questions)
	}
	s.undo(done)
}

// forwardMember forwards somebody who may be on lists. The console must ask if the stand-in gains the mail of another address.
func (s *staffTrial) forwardMember() {
	name := s.anybody().mailbox
	done := s.submitAndCompare("/tables/virtual/forward", "to=heir@far.test&until=2099-01-08&address="+name+"@corp.test")
	for address, got := range s.mail {
		isGained := slices.ContainsFunc(got, isHeir) && !slices.ContainsFunc(done.before[address], isHeir)
		// A question does not repeat itself for the twin in the alias domain.
		question := regexp.MustCompile(`<li>[^<]* would get the mail for ` + strings.Replace(address, "@old.test", "@(old|corp).test", 1))
		if isGained && !strings.HasPrefix(address, name+"@") && !question.MatchString(withoutMarkup(done.preview)) {
			s.lab.t.Errorf("the stand-in of %s gains the mail for %s without a question", name, address)
		}
	}
	s.undo(done)
}

func (s *staffTrial) addAlias() {
	s.undo(s.submitAndCompare("/tables/virtual/entry", "key="+spareAddress+"&value="+url.QueryEscape(s.spelling(s.anybody().mailbox))))
}

func (s *staffTrial) editList() {
	path := "/tables/virtual/entry?exact&key=" + s.oneOf(s.lists...) + "@corp.test"
	fields := hiddenFields(s.console.get(path))
	fields.Set("value", s.spelling(s.anybody().mailbox)+"\nfriend@far.test")
	s.undo(s.submitAndCompare(path, fields.Encode()))
}

func (s *staffTrial) renameProtectedList() {
	done := s.submitAndCompare("/tables/virtual/rename?key="+protectedList, "to="+spareAddress)
	if len(s.mail[spareAddress]) > 0 || len(done.questions) > 0 {
		s.lab.t.Errorf("strangers reach %v through the new name, after the questions %q", s.mail[spareAddress], done.questions)
	}
	s.undo(done)
}

func (s *staffTrial) removeRecipient() {
	person := s.listMember()
	done := s.submitAndCompare("/replace", "old="+person.mailbox+"@corp.test")
	for _, list := range s.lists {
		members := s.lab.Agent.Must("", "get", "virtual", list+"@corp.test")
		for member := range strings.SplitSeq(strings.ToLower(strings.TrimSpace(members)), ", ") {
			if person.has(member + "@") {
				s.lab.t.Errorf("after the removal of %s, %s still has %s", person.mailbox, list, member)
			}
		}
	}
	s.undo(done)
}

func (s *staffTrial) replaceRecipient() {
	s.undo(s.submitAndCompare("/replace", "new=heir@far.test&old="+s.listMember().mailbox+"@corp.test"))
}

// listMember returns an employee whom a list names. The forms come before the events, so that is still true.
func (s *staffTrial) listMember() *employee {
	return s.members[s.random.IntN(len(s.members))]
}

func (s *staffTrial) importAliases() {
	text := spareAddress + " " + s.oneOf(s.lists...) + "\n" + s.anybody().mailbox + "@corp.test heir@far.test\n"
	s.undo(s.submitAndCompare("/tables/virtual/import", "text="+url.QueryEscape(text)))
}

func (s *staffTrial) deleteSelected() {
	key := base64.RawURLEncoding.EncodeToString([]byte(s.oneOf(s.lists...) + "@corp.test"))
	s.undo(s.submitAndCompare("/tables/virtual/delete", "selected="+key))
}

func (s *staffTrial) blockSender() {
	const sender = "spam@far.test"
	done := s.submitAndCompare("/tables/senders/block", "sender="+sender)
	reply := s.sendOne(route.Mail{From: sender}, postmasterAddress, "blocked")
	if len(done.questions) > 0 || !strings.Contains(done.confirmation.text, "Mail from "+sender) || reply[0] != '5' {
		s.lab.t.Errorf("after the questions %q, the blocked sender gets %q", done.questions, reply)
	}
	s.undo(done)
}

func (s *staffTrial) addDomain() {
	s.undo(s.submitAndCompare("/domains/new", "name=new.test&class=virtual_alias_domains&postmaster="+s.anybody().mailbox+"@corp.test"))
}

func (s *staffTrial) removeDomain() {
	done := s.submitAndCompare("/domains/remove?name=side.test", "")
	if !slices.Contains(done.questions, "leaves") {
		s.lab.t.Errorf("the mail for %s goes to %v, after only the questions %q", aliasIntoSide, s.mail[aliasIntoSide], done.questions)
	}
	s.undo(done)
}

// A formResult is a submission, with the mail as it was before.
type formResult struct {
	submission
	before deliveries
}

// submitAndCompare submits a form, and ensures that Postfix delivers what its preview and its confirmation have said. The mail for the
// addresses that they omit must not change.
func (s *staffTrial) submitAndCompare(path, fields string) formResult {
	s.seen["forms"]++
	done := formResult{submission: s.console.submit(path, fields), before: s.mail}
	if strings.Contains(done.confirmation.text, "the domain") {
		s.restartPostfix() // smtpd(8) caches the class of an address.
	}
	s.reachedBefore = s.reached
	s.observe()

	claims := map[string]deliveries{"confirmation": previewedDeliveries(done.confirmation.text, s.reachedBefore)}
	if done.preview != "" {
		claims["preview"] = previewedDeliveries(done.preview, s.reachedBefore)
	}
	for page, said := range claims {
		for address, got := range s.reached {
			want, isMentioned := said[address]
			if !isMentioned {
				want = s.reachedBefore[address]
			}
			if !slices.Equal(got, want) {
				s.lab.t.Errorf("after %s %s, mail for %s goes to %v, but by the %s to %v", path, fields, address, got, page, want)
			}
		}
	}
	return done
}

// undo presses the Undo button of a confirmation, which is a form too.
func (s *staffTrial) undo(done formResult) {
	s.submitAndCompare(done.undoPath, "")
	if !maps.EqualFunc(s.mail, done.before, slices.Equal) {
		s.lab.t.Errorf("after %s, mail goes to %v instead of %v", done.undoPath, s.mail, done.before)
	}
}
