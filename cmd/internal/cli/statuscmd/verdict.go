package statuscmd

// This file prints the status for a person: the verdict first, then each problem with its effect on mail and what to do. Output to a pipe
// has none of this, unless --check asks for the verdict.

import (
	"fmt"
	"strings"
	"time"

	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/plural"
	"postraft/ops/api"
	"postraft/proxy/master"
)

// A checkResult is the JSON result of "status --check".
type checkResult struct {
	OK       bool           `json:"ok"`
	Problems []api.Incident `json:"problems"`
}

// incidentsOf returns the problems of a status. probedDown names the members that have just failed to answer.
func incidentsOf(status api.Status, probedDown []string) []api.Incident {
	incidents := status.Incidents

	// The agent learns from gossip that a member is down, which takes a few seconds longer than the probe.
	if len(probedDown) > 0 && len(status.Failed) == 0 && status.Leader != "" {
		incident := newIncident("unreachable members: "+strings.Join(probedDown, ", "), api.ImpactNone)
		incident.Action = "on " + strings.Join(probedDown, " and ") + ", run: systemctl start postraft"
		incidents = append(incidents, incident)
	}
	return incidents
}

func newIncident(summary string, impact api.Impact) api.Incident {
	return api.Incident{Summary: summary, Impact: impact, Mail: impact.Describe()}
}

// agentIncident returns the problem of an agent that has not answered.
func (c *statusCommand) agentIncident(err error) api.Incident {
	failure := api.ForOperator(withStatusAdvice(err))
	incident := newIncident("the agent does not answer", api.ImpactUnknown)
	incident.Cause = failure.Text
	incident.Action = failure.Next

	outage, isOnStandby := master.ReadOutage(c.RunDir)
	if !isOnStandby || c.APIURL != "" {
		return incident
	}
	incident.Since = outage.Since
	hasExpired := !outage.Expires.IsZero() && time.Now().After(outage.Expires)
	switch {
	case outage.Problem != "" || hasExpired:
		incident.Impact = api.ImpactDeferred
		incident.Mail = outage.String()
	case isDiskUnusable(c.ConfiguredDataDir()):
		incident.Mail = "Postfix gets its answers from the standby copy, but the agent's disk is full or read-only; " +
			"if Postfix's queue is on that disk, all mail is deferred"
	default:
		incident.Impact, incident.Mail = describeStandbyMail(outage)
	}
	return incident
}

// describeStandbyMail returns what happens to mail while the front end answers from a usable standby copy.
func describeStandbyMail(outage master.Outage) (impact api.Impact, mail string) {
	const accepted = "mail to existing recipients is accepted with the standby copy"
	switch {
	case outage.Behind != "":
		return api.ImpactUnknown, outage.DescribeBehind()
	case outage.Gaps != "":
		return api.ImpactRejected, accepted + ", but recipients that were added on other relays may be rejected, because of " + outage.Gaps
	case outage.DefersNone:
		return api.ImpactOutdated, accepted + "; unknown recipients are treated as usual"
	default:
		return api.ImpactNewDeferred, accepted + "; unknown recipients are deferred"
	}
}

// printCheck prints the result of --check, and returns the error that sets its exit code.
func (c *statusCommand) printCheck(incidents []api.Incident, found findings) error {
	if c.JSON {
		result := checkResult{OK: len(incidents) == 0, Problems: append([]api.Incident{}, incidents...)}
		if err := c.PrintJSON(result); err != nil {
			return err
		}
	} else {
		c.printVerdict(incidents, found)
	}
	if len(incidents) > 0 {
		return cmderr.ErrUnhealthy
	}
	return nil
}

func (c *statusCommand) printVerdict(incidents []api.Incident, found findings) {
	const allWell = "OK: this node answers lookups, and reports no problem"
	count := len(incidents) + len(found.problems)
	switch {
	case count > 0:
		c.PrintItem("", c.headline(incidents, found))
	case found.isChecked:
		c.Printf(allWell)
	default:
		c.PrintItem("", allWell+"; to check the entries and settings too, run: "+c.Suggest("check").String())
	}

	for i, incident := range incidents {
		c.PrintBlankLine()
		c.printAgentFlags(incident.Summary, incident.Cause, incident.Action)
		c.PrintItem(itemNumber(i+1), incident.Summary)
		if !incident.Since.IsZero() {
			c.PrintItem("   since  ", incident.Since.Local().Format(time.DateTime))
		}
		c.PrintItem("   cause  ", incident.Cause)
		c.PrintItem("   mail   ", incident.Mail)
		c.PrintSteps("   do     ", incident.Action)
	}
	c.printFindings(found, len(incidents)+1)
	if count > 0 && found.isSkipped {
		c.PrintBlankLine()
		c.PrintWrappedf("The entries and settings were not checked; for that, run: %s", c.Suggest("check"))
	}
}

// headline counts the problems, and says what they do to mail.
func (c *statusCommand) headline(incidents []api.Incident, found findings) string {
	count := plural.Count(len(incidents)+len(found.problems), "problem", "problems")
	risk := api.WorstImpact(incidents).Worse(found.impact).Risk()
	if screen.IsTerminal(c.Stdout) {
		return count + "; " + risk
	}

	// Monitoring shows only this line, so it also names the worst incident, which is the first. A pipe gets no findings.
	worst, _, _ := strings.Cut(incidents[0].Summary, "; ")
	if len(incidents) > 1 {
		worst += fmt.Sprintf(" (and %d more)", len(incidents)-1)
	}
	return fmt.Sprintf("%s: %s; %s", count, worst, risk)
}

func itemNumber(number int) string {
	return fmt.Sprintf("%d. ", number)
}
