package policy

import (
	"slices"
	"testing"
)

func TestComparingReplicasFindsLostKeys(t *testing.T) {
	own := Copy{Last: 10, Newest: map[string]uint64{"a": 3, "b": 10}}
	for _, tt := range []struct {
		name  string
		other Copy
		want  []string
	}{
		{"the same", own, nil},
		{"the other one has come less far", Copy{Last: 5, Newest: map[string]uint64{"a": 3, "b": 5}}, nil},
		{"the other one has come further", Copy{Last: 12, Newest: map[string]uint64{"a": 12, "b": 10, "c": 11}}, nil},
		{"a key is gone", Copy{Last: 10, Newest: map[string]uint64{"a": 3, "b": 10, "c": 1}}, []string{"c"}},
		{"values of before are shown", Copy{Last: 12, Newest: map[string]uint64{"a": 7, "b": 12, "c": 10}}, []string{"a", "c"}},
		{"the other one has lost a key", Copy{Last: 10, Newest: map[string]uint64{"b": 10}}, nil},
	} {
		if got := own.Lost(tt.other); !slices.Equal(got, tt.want) {
			t.Errorf("%s: lost %q, want %q", tt.name, got, tt.want)
		}
	}
	if got := (Copy{}).Lost(own); got != nil {
		t.Errorf("a copy that is empty yet has lost %q", got)
	}
}
