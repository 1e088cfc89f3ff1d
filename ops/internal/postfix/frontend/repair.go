package frontend

// This file says how to make a service of master.cf lead to an agent. That takes two entries: one for the front end, which connects Postfix
// to the agent, and one for the stock proxymap(8), to which the front end passes the lookups in all other tables.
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
	FrontEnd []string // without the options -o, --standby and --data-dir
}

// CorrectEntries returns the entries with which a service leads to the agent in runDir. They keep the name of an existing stock service.
func CorrectEntries(in Instance, need Need, runDir string) Entries {
	present, _ := in.service(need.Service)
	options, _ := ParseEntry(present) // An invalid entry has no options to keep.
	stock := options.LongOptions["passthrough"]
	if !in.isStockService(stock, need) {
		stock = need.Service + "-local"
	}

	var entries Entries
	if !in.isStockService(stock, need) {
		processLimit := "-"
		if need.IsWrite {
			processLimit = "1" // A table must have a single writer.
		}
		entries.Stock = []string{stock, "unix", "-", "-", "n", "-", processLimit, stockProgram, "-n", need.usualName()}
	}

	program := master.Program
	if IsProgram(present.Command) && !in.lacksProgram(present.Command) {
		program = present.Command
	}
	entries.FrontEnd = []string{need.Service, "unix", "-", "-", "n", "-", "1", program}
	if runDir != api.DefaultRunDir || in.runDirOf(master.Options{}) != runDir {
		entries.FrontEnd = append(entries.FrontEnd, "--run-dir", Quote(runDir))
	}
	entries.FrontEnd = append(entries.FrontEnd, "-n", need.Service, "--passthrough", stock)
	return entries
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
	return correction(in, need, agent) + "; then run: " + in.Command("postfix") + " reload"
}

// correction returns the edits for Advice.
func correction(in Instance, need Need, agent Agent) string {
	present, exists := in.service(need.Service)
	hasFrontEnd := exists && IsProgram(present.Command)
	usual := Need{Service: need.usualName(), IsWrite: need.IsWrite}
	switch {
	case in.isDisabled(need.Service):
		return "remove the service from master_service_disable in main.cf"
	case !hasFrontEnd && Trace(in, usual, agent).HasFrontEnd:
		return fmt.Sprintf("set %s = %s in main.cf, and remove any other value from master.cf", need.Parameter(), usual.Service)
	case !hasFrontEnd && (len(agent.Sockets) > 0 || strings.Contains(need.Service, "/")):
		return fmt.Sprintf("set %s in main.cf to the path of the agent's %s_socket, relative to the directory private in the queue",
			need.Parameter(), usual.Service)
	case agent.RunDir == "":
		return "correct master.cf as this command shows: postraft help postfix"
	}

	entries := CorrectEntries(in, need, agent.RunDir)
	frontEnd := slices.Concat(entries.FrontEnd, []string{"--standby"})
	if agent.DataDir != "" && agent.DataDir != in.dataDirOf(master.Options{}) {
		frontEnd = append(frontEnd, "--data-dir", Quote(agent.DataDir))
	}

	var steps []string
	if slices.Contains(frontEnd, master.Program) && in.lacksProgram(master.Program) {
		steps = append(steps, fmt.Sprintf("install %s in %s, with the package or make install", master.Program, in.Value("daemon_directory")))
	}
	if entries.Stock != nil {
		steps = append(steps, "to serve the other proxy: tables, run: "+in.editCommand(entries.Stock))
	}
	steps = append(steps, "to put the correct line into master.cf, run: "+in.editCommand(frontEnd))
	if len(present.Options) > 0 {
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
