package server

// This file has the model of TestConsole_Careers: the tasks that a help desk does for one person, and who gets which mail after them.

import (
	"cmp"
	"slices"
)

const (
	colleague = "bob@example.com" // is on each list
	standIn   = anna
	successor = "tom@example.com"
	nickname  = "sunny@example.com"
)

func careerNames() []string {
	return []string{"rita@example.com", "rosa@example.com", "rhea@example.com"}
}

func careerLists() []string {
	return []string{"sales@example.com", "crew@example.com"}
}

// A deliveries has the sorted recipients of each address. A copy that bounces counts as a recipient with the prefix "bounce:".
type deliveries map[string][]string

type taskKind string

const (
	arriveTask      taskKind = "arrive"
	joinTask        taskKind = "join"
	leaveListTask   taskKind = "leave the list"
	renameTask      taskKind = "change the name to"
	holidayTask     taskKind = "holiday"
	holidayCopyTask taskKind = "holiday with a copy"
	newEndDateTask  taskKind = "change the end date"
	endForwardTask  taskKind = "end the forward"
	departTask      taskKind = "depart"
	redirectTask    taskKind = "depart again"
	undoTask        taskKind = "undo"
)

// A careerTask is one thing that the help desk does.
type careerTask struct {
	kind   taskKind
	target string // the list, the new name, or the successor; a departure without a successor rejects the mail
	undone int    // the position of the task that an undo reverts

	before   deliveries // as the relay had them before the task
	undoPath string     // of the Undo button in its confirmation
}

// A career is the state of the person.
type career struct {
	mailbox  string // at another provider; empty if the person's address is the mailbox
	catchAll string // gets the mail for the addresses that nobody has ever had; may be empty

	name      string
	addresses []string // all that lead to the person, or did so until the departure
	closed    []string // those that the person had before the last arrival
	lists     []string
	isPresent bool

	forwardTo string // the stand-in or the successor; empty without a forward
	keepsCopy bool
}

// allows reports whether a task makes sense for the person.
func (c career) allows(task careerTask) bool {
	switch task.kind {
	case arriveTask:
		return !c.isPresent && c.forwardTo == ""
	case joinTask:
		return c.isPresent && !slices.Contains(c.lists, task.target)
	case leaveListTask:
		return c.isPresent && slices.Contains(c.lists, task.target)
	case renameTask:
		return c.isPresent && !slices.Contains(c.addresses, task.target)
	case holidayTask, holidayCopyTask, departTask:
		return c.isPresent
	case newEndDateTask, endForwardTask:
		return c.forwardTo != ""
	case redirectTask:
		return !c.isPresent && c.forwardTo != "" && c.forwardTo != task.target
	default:
		return false
	}
}

// after returns the state after a task that it allows.
func (c career) after(task careerTask) career {
	switch task.kind {
	case arriveTask:
		c.isPresent = true
		c.closed = slices.Concat(c.closed, c.addresses)
		c.addresses = []string{c.name, nickname}
	case joinTask:
		c.lists = append(slices.Clone(c.lists), task.target)
	case leaveListTask:
		c.lists = slices.DeleteFunc(slices.Clone(c.lists), func(list string) bool { return list == task.target })
	case renameTask:
		c.name = task.target
		c.addresses = append(slices.Clone(c.addresses), task.target)
	case holidayTask, holidayCopyTask:
		c.forwardTo = standIn
		c.keepsCopy = task.kind == holidayCopyTask
	case endForwardTask:
		c.forwardTo = ""
	case departTask, redirectTask:
		c.isPresent = false
		c.lists = nil
		c.forwardTo = task.target
		c.keepsCopy = false
	}
	return c
}

// afterAll returns the state after some tasks, as if the undone ones had never been done.
func (c career) afterAll(tasks []careerTask) career {
	isUndone := map[int]bool{}
	for i, task := range slices.Backward(tasks) {
		if task.kind == undoTask && !isUndone[i] {
			isUndone[task.undone] = true
		}
	}
	for i, task := range tasks {
		if !isUndone[i] && c.allows(task) {
			c = c.after(task)
		}
	}
	return c
}

// deliveries returns who should get the mail for each address.
func (c career) deliveries() deliveries {
	var recipients []string
	if c.isPresent && (c.forwardTo == "" || c.keepsCopy) {
		recipients = append(recipients, cmp.Or(c.mailbox, c.name))
	}
	if c.forwardTo != "" {
		recipients = append(recipients, c.forwardTo)
	}

	result := deliveries{}
	for _, address := range append(careerNames(), nickname) {
		if c.catchAll != "" && !slices.Contains(c.closed, address) {
			result[address] = []string{c.catchAll}
		}
	}
	for _, address := range c.addresses {
		result[address] = slices.Sorted(slices.Values(recipients))
	}
	for _, list := range careerLists() {
		members := []string{colleague}
		if slices.Contains(c.lists, list) {
			members = append(members, recipients...)
		}
		result[list] = slices.Sorted(slices.Values(members))
	}
	return result
}
