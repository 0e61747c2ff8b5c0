package appdata

import (
	"reflect"
	"testing"
)

func TestAStandbyWithTheSameInstantSetsNothingAside(t *testing.T) {
	instant := Stamp{ID: "x", Node: "a@h", Since: 1, Start: 1, Age: 9e9, Time: 9000, Instant: true}
	next := Stamp{ID: "x", Node: "b@h", Since: 2, Start: 2, Age: 10e9, Time: 10000}
	r := Record{Dirs: map[string]Entry{"/d": {Stamp: next}}, Bases: []Stamp{instant}}
	later, blurred := instant.Later(9001), instant
	blurred.Instant = false
	for stamp, want := range map[Stamp]bool{instant: true, later: false, blurred: false} {
		if got := r.isIn("c@h", Found{Name: "/d", Stamp: stamp}, next); got != want {
			t.Errorf("%+v: got %v", stamp, got)
		}
	}
}

func TestEachFieldOfASteeringIsCompared(t *testing.T) {
	for field := range reflect.TypeFor[Steering]().Fields() {
		var s Steering
		switch v := reflect.ValueOf(&s).Elem().FieldByIndex(field.Index); {
		case v.Kind() == reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		case v.Kind() == reflect.String:
			v.SetString("x")
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.Kind() == reflect.Struct && v.Field(0).Kind() == reflect.String:
			v.Field(0).SetString("x")
		case v.Kind() == reflect.Struct:
			v.Field(0).SetInt(1)
		case v.CanUint():
			v.SetUint(1)
		default:
			v.SetInt(1)
		}
		if s.Equal(Steering{}) || !s.Equal(s) {
			t.Errorf("Equal ignores %s", field.Name)
		}
	}
}
