package adopt

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
)

// This file puts the front end into master.cf, and takes it out again. The stock proxymap(8) keeps running under another name, for
// the tables that are not raft tables:
//
//	proxymap       unix - - n - 1 postraft_proxymap -n proxymap --passthrough proxymap-local --standby
//	proxymap-local unix - - n - - proxymap -n proxymap
//
// The second line is the site's original one, so the way back restores it from there.

// proxymapServices returns the names of the services of proxymap(8): the one that reads, and the one that also writes.
func (s *Settings) proxymapServices() []string {
	return []string{s.Value("proxymap_service_name"), s.Value("proxywrite_service_name")}
}

// stockService returns the line that Postfix's own master.cf has for a service of proxymap(8).
func (s *Settings) stockService(name string) service {
	processes := "-"
	if name == s.Value("proxywrite_service_name") {
		processes = "1"
	}
	return service{name: name + "/unix", fields: []string{name, "unix", "-", "-", "n", "-", processes, "proxymap"}}
}

// option returns the value of a long option of the front end, or "".
func (s service) option(name string) string {
	for i, field := range s.fields {
		if value, ok := strings.CutPrefix(field, name+"="); ok {
			return value
		}
		if field == name && i+1 < len(s.fields) {
			return s.fields[i+1]
		}
	}
	return ""
}

// appending returns a function for deriveService that adds arguments.
func appending(arguments ...string) func([]string) []string {
	return func(command []string) []string { return slices.Concat(command, arguments) }
}

// trimming is the opposite of appending.
func trimming(arguments ...string) func([]string) []string {
	return func(command []string) []string {
		return strings.Fields(strings.TrimSuffix(strings.Join(command, " "), " "+strings.Join(arguments, " ")))
	}
}

// addFrontEnd adds the edits that give both proxymap services the front end.
func (p *Plan) addFrontEnd(s *Steps, c StepsConfig) error {
	if c.RunDir != "" && !plainWord.MatchString(c.RunDir) {
		return api.Errorf(api.Config, "master.cf cannot hold the directory %q", c.RunDir).
			Advise("choose a run_dir without white space and special characters")
	}
	standby := p.standbyArguments()
	for _, name := range p.Settings.proxymapServices() {
		present, _ := p.Settings.service(name + "/unix")
		switch {
		case !present.isFrontEnd():
			p.replaceStockService(s, name, p.frontEndCommand(name, c.RunDir))
		case len(standby) > 0 && !slices.Contains(present.fields, "--standby"):
			s.change.connect = append(s.change.connect, deriveService(name, present, appending(standby...)))
		}
	}
	return nil
}

// replaceStockService adds the edits that move a stock service to another name, and start a command in its place.
func (p *Plan) replaceStockService(s *Steps, name string, command []string) {
	local := name + "-local"
	stock, exists := p.Settings.service(name + "/unix")
	if !exists {
		stock = p.Settings.stockService(name)
		s.change.connect = append(s.change.connect, setService(stock.fields))
	}
	record := s.change.record
	record.AddedServices = withMember(record.AddedServices, stock.name, !exists)

	s.back = append(s.back, setService(stock.fields))
	if _, hasLocal := p.Settings.service(local + "/unix"); !hasLocal {
		s.change.connect = append(s.change.connect, deriveService(local, stock, appending("-n", name)))
		s.back = append(s.back, removeService(local+"/unix"))
	}
	const processLimit = "1"
	front := slices.Concat(stock.fields[:commandColumn-1], []string{processLimit}, command)
	s.change.connect = append(s.change.connect, setService(slices.Concat(front, p.standbyArguments())))
	s.change.trial = append(s.change.trial, setService(front))
}

// withMember returns a sorted list that has a member exactly if isMember is true.
func withMember(list []string, member string, isMember bool) []string {
	list = slices.DeleteFunc(list, func(other string) bool { return other == member })
	if isMember {
		list = append(list, member)
	}
	slices.Sort(list)
	return list
}

// frontEndCommand returns the command of the front end for a service, with the overrides that the service has.
func (p *Plan) frontEndCommand(name, runDir string) []string {
	command := []string{p.Settings.frontEnd()}
	for _, option := range p.Settings.overrides(name) { // postconf(1) sees -o only before the other options.
		command = append(command, "-o", asOneArgument(option))
	}
	if runDir != "" {
		command = append(command, "--run-dir", runDir)
	}
	// Without an option that has an argument before it, postconf(1) would take the "o" in --passthrough for the option -o.
	return append(command, "-n", name, "--passthrough", name+"-local")
}

// standbyArguments returns the arguments that let the front end answer while the agent is down. There are none for an agent of
// version 1.2, which has no AdoptFile: it writes no copy of its tables, and its front end refuses the option.
func (p *Plan) standbyArguments() []string {
	agent := p.record.Agent
	switch {
	case !p.Options.Apply || agent.AdoptFile == "":
		return nil
	case agent.DataDir == packagedDataDir:
		return []string{"--standby"}
	default:
		return []string{"--standby", "--data-dir", asOneArgument(agent.DataDir)}
	}
}

func asOneArgument(text string) string {
	if strings.ContainsAny(text, dict.Blanks) {
		return "{" + text + "}"
	}
	return text
}

// removeFrontEnd returns the edits that give both proxymap services their original lines. Postfix works after each of them.
func (p *Plan) removeFrontEnd() []edit {
	var restored, removed []edit
	for _, name := range p.Settings.proxymapServices() {
		front, _ := p.Settings.service(name + "/unix")
		if !front.isFrontEnd() {
			continue
		}
		local, hasLocal := p.Settings.service(front.option("--passthrough") + "/unix")
		switch {
		case slices.Contains(p.record.AddedServices, front.name):
			restored = append(restored, removeService(front.name))
		case hasLocal:
			restored = append(restored, deriveService(name, local, trimming("-n", name)))
		default:
			restored = append(restored, setService(p.Settings.stockService(name).fields))
		}
		if hasLocal {
			removed = append(removed, removeService(local.name))
		}
	}
	return append(restored, removed...)
}
