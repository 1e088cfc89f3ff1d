package server

import (
	"encoding/json"
	"fmt"
	"html"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/route"
)

// TestConsole_Careers does random sequences of tasks for one person, and confirms every question. It ensures one rule: the confirmation
// says who really gains and loses mail, and an undo restores who got what before, or refuses.
//
// An undo keeps the later tasks. So each address must then have the recipients that it had before the undone task, or those that it
// would have if that task had never been done.
func TestConsole_Careers(t *testing.T) {
	t.Parallel()
	const seeds, quickSeeds, steps = 12, 4, 14
	for seed := range seeds {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			if seed >= quickSeeds {
				testkit.Long(t)
			}
			simulate(t, func(t *testing.T) {
				run := newCareerRun(t, uint64(seed))
				for range steps {
					if !run.step() {
						return
					}
				}
			})
		})
	}
}

// A careerRun does tasks in the console, and compares the relay with the model.
type careerRun struct {
	*remote
	random *rand.Rand
	start  career
	tasks  []careerTask // that have been saved
	actual deliveries
}

// newCareerRun starts with a person who has arrived and joined a list. The seed also chooses the kind of site.
func newCareerRun(t *testing.T, seed uint64) *careerRun {
	_, r := newSiteDesk(t)
	r.put("recipients", successor, "OK")
	for _, list := range careerLists() {
		r.put("aliases", list, colleague)
	}
	run := &careerRun{remote: r, random: rand.New(rand.NewPCG(seed, 0)), start: career{name: careerNames()[0]}}
	if seed%2 == 1 {
		run.start.mailbox = "u7@far.example"
	}
	if seed%4 >= 2 {
		run.start.catchAll = "office@far.example"
		r.put("aliases", "@example.com", run.start.catchAll)
		for _, mailbox := range []string{colleague, standIn, successor} {
			r.put("aliases", mailbox, mailbox)
		}
	}
	run.actual = run.trace()
	run.perform(careerTask{kind: arriveTask})
	run.perform(careerTask{kind: joinTask, target: careerLists()[0]})
	return run
}

// step does a random task. It returns false if the run cannot continue.
func (c *careerRun) step() bool {
	if c.random.IntN(5) < 2 {
		// The latest tasks are the likeliest to be undone.
		age := min(c.random.IntN(4), len(c.tasks)-1)
		return c.perform(careerTask{kind: undoTask, undone: len(c.tasks) - 1 - age})
	}
	tasks := []careerTask{
		{kind: arriveTask},
		{kind: holidayTask},
		{kind: holidayCopyTask},
		{kind: newEndDateTask},
		{kind: newEndDateTask},
		{kind: endForwardTask},
		{kind: departTask},
		{kind: departTask, target: successor},
		{kind: departTask, target: successor},
		{kind: redirectTask},
		{kind: redirectTask, target: standIn},
		{kind: renameTask, target: careerNames()[c.random.IntN(len(careerNames()))]},
	}
	for _, list := range careerLists() {
		tasks = append(tasks, careerTask{kind: joinTask, target: list}, careerTask{kind: leaveListTask, target: list})
	}
	person := c.start.afterAll(c.tasks)
	tasks = slices.DeleteFunc(tasks, func(task careerTask) bool { return !person.allows(task) })
	return c.perform(tasks[c.random.IntN(len(tasks))])
}

// perform does a task, and checks the rule. It returns false if the model no longer describes the relay.
func (c *careerRun) perform(task careerTask) bool {
	task.before = c.actual
	c.t.Logf("task %d: %s %s %d", len(c.tasks), task.kind, task.target, task.undone)
	location, refusal := c.submit(task)
	c.actual = c.trace()
	if location == "" {
		mayRefuse := task.kind == undoTask && task.undone != len(c.tasks)-1
		if !mayRefuse || !c.actual.equal(task.before) {
			c.t.Fatalf("the task was refused, and %v became %v: %.1500s", task.before, c.actual, refusal)
		}
		c.t.Log("refused")
		return true
	}

	_, page, _ := c.do("GET", location, "")
	if stated, real := statedShifts(page), c.actual.shiftsSince(task.before); !slices.Equal(stated, real) {
		c.t.Fatalf("the confirmation says %q, want %q", stated, real)
	}
	task.undoPath = c.undoPathIn(page, location)
	c.tasks = append(c.tasks, task)

	modelled := c.start.afterAll(c.tasks).deliveries()
	for address, got := range c.actual {
		isRestored := task.kind == undoTask && slices.Equal(got, c.tasks[task.undone].before[address])
		if !isRestored && !slices.Equal(got, modelled[address]) {
			c.t.Fatalf("the mail for %s goes to %q, want %q", address, got, modelled[address])
		}
	}
	return c.actual.equal(modelled)
}

var undoButton = regexp.MustCompile(`(?s)role="status">.*?action="([^"]*undo\?[^"]*)"`)

// undoPathIn returns the target of the Undo button in the confirmation on a page, which has a location.
func (r *remote) undoPathIn(page, location string) string {
	r.t.Helper()
	button := undoButton.FindStringSubmatch(page)
	if button == nil {
		r.t.Fatalf("the confirmation offers no undo: %s", page)
	}
	return resolve(r.t, location, html.UnescapeString(button[1]))
}

// submit sends the form of a task. It returns the location of the confirmation, or else the text of the refusal.
func (c *careerRun) submit(task careerTask) (location, refusal string) {
	person := c.start.afterAll(c.tasks)
	lastDay := fmt.Sprintf("%d-01-08", 2050+len(c.tasks))
	switch task.kind {
	case arriveTask:
		return c.insist("/arrival", "address", person.name, "to", person.mailbox, "aliases", nickname)
	case joinTask:
		return c.insist(membershipPath, "address", person.name, "list", task.target)
	case leaveListTask:
		return c.insist(membershipPath, "address", person.name, "list", task.target, "leave", "aliases")
	case renameTask:
		return c.insist("/name-change", "address", person.name, "new_address", task.target)
	case holidayTask:
		return c.insist("/tables/aliases/forward", "address", person.name, "to", standIn, "until", lastDay)
	case holidayCopyTask:
		return c.insist("/tables/aliases/forward", "address", person.name, "to", standIn, "until", lastDay, "keep_copy", "on")
	case newEndDateTask, endForwardTask:
		path := "/tables/aliases/entry?exact&key=" + person.name + "&person=" + person.name
		_, page, _ := c.do("GET", path, "")
		_, page, _ = strings.Cut(page, `id="form"`)
		if task.kind == endForwardTask {
			return c.insist(path, hidden(page, "do", "end")...)
		}
		return c.insist(path, hidden(page, "expires", lastDay)...)
	case departTask, redirectTask:
		if task.target == "" {
			return c.insist("/departure", "address", person.name, "outcome", "reject")
		}
		return c.insist("/departure", "address", person.name, "outcome", "forward", "successor", task.target, "until", lastDay)
	default:
		return c.insist(c.tasks[task.undone].undoPath)
	}
}

// insist sends a form. If a preview or a question follows, it confirms everything. The results are those of submit.
func (r *remote) insist(path string, fields ...string) (location, refusal string) {
	var page string
	for range 2 {
		values := url.Values{}
		for pair := range slices.Chunk(fields, 2) {
			values.Add(pair[0], pair[1])
		}
		var status int
		var header http.Header
		status, page, header = r.do("POST", path, values.Encode(), form("")...)
		if status == http.StatusSeeOther {
			return resolve(r.t, path, header.Get("Location")), ""
		}
		_, page, _ = strings.Cut(page, "<main")
		for question := range strings.FieldsSeq(questionsOf(page)) {
			fields = append(fields, question, "on")
		}
		fields = hidden(page, fields...)
	}
	return "", html.UnescapeString(unfoldedText(page))
}

// trace asks the relay who gets the mail for each address of the model.
func (c *careerRun) trace() deliveries {
	result := deliveries{}
	for _, address := range slices.Concat(careerNames(), careerLists(), []string{nickname}) {
		result[address] = c.recipientsOf(address)
	}
	return result
}

// recipientsOf returns the sorted recipients of a message from outside, in the form of deliveries.
func (r *remote) recipientsOf(address string) []string {
	_, reply, _ := r.do("GET", "/v1/route?address="+address, "")
	var traced struct {
		Destinations []route.Destination `json:"destinations"`
	}
	if err := json.Unmarshal([]byte(reply), &traced); err != nil {
		r.t.Fatalf("trace %s: %v: %s", address, err, reply)
	}
	var recipients []string
	for _, to := range traced.Destinations {
		if to.Status == route.StatusDelivered && to.Cause == "" {
			recipients = append(recipients, to.Address)
		} else {
			recipients = append(recipients, "bounce:"+to.Address)
		}
	}
	if slices.Equal(recipients, []string{"bounce:" + address}) {
		return nil // Under a catch-all, Postfix accepts the mail for a closed address at first.
	}
	return slices.Compact(slices.Sorted(slices.Values(recipients)))
}

func (d deliveries) equal(other deliveries) bool {
	return len(d.shiftsSince(other)) == 0 && len(other.shiftsSince(d)) == 0
}

// shiftsSince returns sorted sentences such as "tom@example.com Gains rita@example.com".
func (d deliveries) shiftsSince(before deliveries) []string {
	shifts := map[string]bool{}
	for address, recipients := range d {
		for _, recipient := range recipients {
			if !slices.Contains(before[address], recipient) {
				shifts[recipient+" Gains "+address] = true
			}
		}
		for _, recipient := range before[address] {
			if !slices.Contains(recipients, recipient) {
				shifts[recipient+" Loses "+address] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(shifts))
}

var (
	mailRow      = regexp.MustCompile(`(?s)<td data-label="Mail for">(.*?)<td>([^\n]*)`)
	mailLine     = regexp.MustCompile(`<strong>(Gains|Loses)( [^:]*)?:</strong>(.*?)</div>`)
	addressInRow = regexp.MustCompile(`[\w.]+@[\w.]+\w`)
)

// statedShifts is shiftsSince for what a confirmation says about the present.
func statedShifts(page string) []string {
	addressesIn := func(markup string) []string {
		return addressInRow.FindAllString(unfoldedText(strings.ReplaceAll(markup, "</div>", " ")), -1)
	}
	shifts := map[string]bool{}
	for _, row := range mailRow.FindAllStringSubmatch(page, -1) {
		for _, line := range mailLine.FindAllStringSubmatch(row[2], -1) {
			if strings.HasPrefix(line[2], " after") {
				continue
			}
			for _, address := range addressesIn(row[1]) {
				for _, recipient := range addressesIn(line[3]) {
					shifts[recipient+" "+line[1]+" "+address] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(shifts))
}
