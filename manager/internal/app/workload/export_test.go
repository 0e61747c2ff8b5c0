package workload

import (
	"slices"
	"testing"
)

// AddResource gives apps one more kind of resource, until the test ends.
func AddResource(t *testing.T, kind func(Definition) []Resource) {
	before := resourceKinds
	resourceKinds = append(slices.Clone(before), kind)
	t.Cleanup(func() { resourceKinds = before })
}
