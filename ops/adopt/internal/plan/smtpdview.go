package plan

// Two smtpd(8) processes on one host can see different values of a parameter. A service in master.cf can override it with -o, and a value
// can depend on $stress, which Postfix sets under overload. This file lists those variants, and expands a parameter in each of them.

import (
	"cmp"

	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
)

// An smtpdView is the configuration as one smtpd(8) process sees it.
type smtpdView struct {
	settings *observe.Settings
	service  string // name/type in master.cf, or inMainCF
	stress   string // the value of $stress: "yes" under overload, and otherwise empty
}

// smtpdViews returns the views of main.cf alone, and then those of each smtpd(8) service.
func smtpdViews(settings *observe.Settings) []smtpdView {
	services := []string{inMainCF}
	for _, service := range settings.Services {
		if service.Command() == "smtpd" {
			services = append(services, service.Name)
		}
	}
	var views []smtpdView
	for _, service := range services {
		for _, stress := range []string{"", "yes"} {
			views = append(views, smtpdView{settings: settings, service: service, stress: stress})
		}
	}
	return views
}

// parameter returns the service's -o option with a name, or else the parameter of main.cf. It returns nil if there is neither.
func (v smtpdView) parameter(name string) *observe.Parameter {
	return cmp.Or(v.settings.ByName[v.service+"/"+name], v.settings.ByName[name])
}

// expandedValue returns the value that a parameter has after the edits, with each $name replaced.
func (v smtpdView) expandedValue(name string, edits parameterEdits) string {
	unexpandedValue := func(name string) (string, bool) {
		if name == "stress" {
			return v.stress, true
		}
		if parameter := v.parameter(name); parameter != nil {
			return valueAfterEdits(parameter, edits), true
		}
		return v.settings.Unused[name], true
	}
	expansion, _ := maincf.ExpandValue("${"+name+"}", unexpandedValue) // After an error, the text up to that point is all that is known.
	return expansion.Text
}

// valueAfterEdits returns the unexpanded value of a parameter.
func valueAfterEdits(parameter *observe.Parameter, edits parameterEdits) string {
	return cmp.Or(edits[parameter], parameter.Raw)
}
