package describe

// This file says how a relay fares without something that it depends on, such as a database. An obstacle is what then holds up mail.

import (
	"cmp"
	"fmt"
	"slices"

	"postraft/dict/base/plural"
	"postraft/ops/api"
)

// maxShortObstacles is how many obstacles Dependency names.
const maxShortObstacles = 2

// AnswersWhileDown continues the result of TablesOn.
const AnswersWhileDown = "; postraft answers while it is down"

// TablesOn returns a clause such as "4 tables stay on the mysql database postfix".
func TablesOn(database string, tables int) string {
	return plural.Count(tables, "table stays", "tables stay") + " on " + database
}

// Dependency says what works without a dependency, and names only the most serious obstacles.
func Dependency(dependency api.Dependency) string {
	omitted := len(dependency.Obstacles) - maxShortObstacles
	if omitted <= 0 {
		return dependency.String()
	}
	bySeverity := func(a, b api.Obstacle) int { return cmp.Compare(severityOf(b), severityOf(a)) }
	dependency.Obstacles = slices.SortedStableFunc(slices.Values(dependency.Obstacles), bySeverity)[:maxShortObstacles]
	return fmt.Sprintf("%s, and %d more", dependency, omitted)
}

func severityOf(obstacle api.Obstacle) int {
	switch {
	case obstacle.DelaysOnly:
		return 0
	case obstacle.Unknown:
		return 1
	default:
		return 2
	}
}
