package agent

import (
	"fmt"
	"time"

	"postraft/ops/api"
)

// deferralWarnings returns a warning for each Postfix instance that has had lookups deferred since it
// last reloaded.
func (a *agent) deferralWarnings() []api.Warning {
	var warnings []api.Warning
	for _, deferral := range a.frontEnds.Deferrals() {
		warnings = append(warnings, api.Warning{
			Kind: api.WarnDeferred,
			Text: fmt.Sprintf("lookups were deferred at %s and Postfix has not reloaded since, so smtpd may still answer 451 from its own cache",
				deferral.First.Local().Format(time.DateTime)),
			ConfigDir: deferral.ConfigDir,
		})
	}
	return warnings
}
