package frontend

// This file says how to make a service of master.cf lead to an agent. That takes two entries: one for the front end, and one for the stock
// proxymap(8), to which the front end passes the lookups in all other tables.
//
//	proxymap       unix - - n - 1 postraft_proxymap -n proxymap --passthrough proxymap-local
//	proxymap-local unix - - n - - proxymap -n proxymap

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/proxy/master"
)

// Entries are the correct entries for one service, each as its fields in master.cf.
type Entries struct {
	Stock    []string // nil if master.cf has it already
	FrontEnd []string // without the options -o, --standby and --data-dir, which each caller chooses
}

// WorkingEntries returns the entries with which a service leads to the agent in runDir. A stock service that works is kept: either the
// one that the present entry names, or one with the usual name.
func WorkingEntries(in Instance, need Need, runDir string) Entries {
	present, _ := in.service(need.Service)
	options, _ := ParseEntry(present) // An invalid entry has no options to keep.
	usualStock := need.Service + "-local"
	for _, stock := range []string{options.LongOptions["passthrough"], usualStock} {
		if in.IsStockService(stock, need) {
			return Entries{FrontEnd: frontEndEntry(in, need, runDir, stock)}
		}
	}
	return Entries{Stock: stockEntry(usualStock, need), FrontEnd: frontEndEntry(in, need, runDir, usualStock)}
}

// newEntry returns the fields of a private service of the type unix, without chroot.
func newEntry(name, processLimit string, command ...string) []string {
	return slices.Concat([]string{name, "unix", "-", "-", "n", "-", processLimit}, command)
}

func stockEntry(name string, need Need) []string {
	processLimit := "-"
	if need.IsWrite {
		processLimit = "1" // A table must have a single writer.
	}
	return newEntry(name, processLimit, stockProgram, "-n", need.usualName())
}

func frontEndEntry(in Instance, need Need, runDir, stock string) []string {
	const processLimit = "1"
	command := []string{master.Program}
	if present, _ := in.service(need.Service); IsProgram(present.Command) && !in.lacksProgram(present.Command) {
		command = []string{present.Command}
	}
	dirWithoutOption := in.runDirOf(master.Options{}) // import_environment can change the default.
	if runDir != api.DefaultRunDir || runDir != dirWithoutOption {
		command = append(command, "--run-dir", Quote(runDir))
	}
	command = append(command, "-n", need.Service, "--passthrough", stock)
	return newEntry(need.Service, processLimit, command...)
}

// Quote makes one argument in master.cf of a text, even if that has white space.
func Quote(text string) string {
	if strings.ContainsAny(text, dict.Blanks) {
		return "{" + text + "}"
	}
	return text
}

// Advice tells the operator how to correct a service for which Trace has found a fault.
func Advice(in Instance, need Need, agent Agent) string {
	reload := "; then run: " + in.Command("postfix") + " reload"
	if edit := describeEdit(in, need, agent); edit != "" {
		return edit + reload
	}
	return correctEntries(in, need, agent) + reload + "; " + ThrottleNote
}

// ThrottleNote explains why a corrected entry may not work at once.
const ThrottleNote = "if a service has failed to start, Postfix waits for service_throttle_time before it tries again, even after a reload, " +
	"but a restart of Postfix ends this wait"

// describeEdit returns the correction for a fault in main.cf, or in files that the agent cannot see. It returns "" for any other fault.
func describeEdit(in Instance, need Need, agent Agent) string {
	present, exists := in.service(need.Service)
	hasFrontEnd := exists && IsProgram(present.Command)
	usual := Need{Service: need.usualName(), IsWrite: need.IsWrite}
	switch {
	case in.IsDisabled(need.Service):
		return "remove the service from master_service_disable in main.cf"
	case !hasFrontEnd && Trace(in, usual, agent).HasFrontEnd:
		return fmt.Sprintf("set %s = %s in main.cf, and remove any other value from master.cf", need.Parameter(), usual.Service)
	case !hasFrontEnd && (len(agent.Sockets) > 0 || strings.Contains(need.Service, "/")):
		return fmt.Sprintf("set %s in main.cf to the path of the agent's %s_socket, relative to the directory private in the queue",
			need.Parameter(), usual.Service)
	case !agent.SharesFiles():
		return "correct master.cf as this command shows: postraft help postfix"
	default:
		return ""
	}
}

// correctEntries returns the steps that put working entries into master.cf.
func correctEntries(in Instance, need Need, agent Agent) string {
	entries := WorkingEntries(in, need, agent.RunDir)
	frontEnd := slices.Concat(entries.FrontEnd, []string{"--standby"})
	dirWithoutOption := in.dataDirOf(master.Options{})
	if agent.DataDir != "" && agent.DataDir != dirWithoutOption {
		frontEnd = append(frontEnd, "--data-dir", Quote(agent.DataDir))
	}

	var steps []string
	if slices.Contains(frontEnd, master.Program) && in.lacksProgram(master.Program) {
		steps = append(steps, fmt.Sprintf("install %s in %s, with the package or make install", master.Program, in.Value("daemon_directory")))
	}
	if entries.Stock != nil {
		steps = append(steps, "to serve the other proxy: tables, run: "+in.editCommand(entries.Stock))
		if present, _ := in.service(entries.Stock[0]); len(present.Options) > 0 {
			steps = append(steps, "add the -o options of that service again, before -n")
		}
	}
	steps = append(steps, "to put the correct line into master.cf, run: "+in.editCommand(frontEnd))
	if present, _ := in.service(need.Service); len(present.Options) > 0 {
		// Their values may contain passwords, so the advice does not repeat them.
		steps = append(steps, "add the -o options of the present line again")
	}
	return strings.Join(steps, "; ")
}

// editCommand returns the shell command that adds or replaces an entry.
func (in Instance) editCommand(fields []string) string {
	return in.Command("postconf") + " -Me " + tablefile.ShellQuote(fields[0]+"/unix="+strings.Join(fields, " "))
}

// Command returns the start of a shell command that runs one of Postfix's programs for the instance.
func (in Instance) Command(program string) string {
	return program + " -c " + tablefile.ShellQuote(in.Value("config_directory"))
}
