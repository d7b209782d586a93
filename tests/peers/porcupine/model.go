package main

import "github.com/anishathalye/porcupine"

// Prefix that distinguishes an empty string from an absent key.
const presentPrefix = "="

// Encodes a value as a string state. Index 0 means absent.
func stringState(index int, text string) string {
	if index == 0 {
		return ""
	}
	return presentPrefix + text
}

// A single-key model, as in Porcupine's examples, plus compare-and-set. Without appends, the state is
// a value index, so comparing and hashing take constant time.
func (h history) model() porcupine.Model {
	model := porcupine.Model{
		PartitionEvent: byKey,
		Init:           func() interface{} { return h.values[h.start].stored },
		Step:           step,
	}
	if h.appends {
		model.Equal = func(first, second interface{}) bool { return first.(string) == second.(string) }
		model.Hash = func(state interface{}) uint64 { return hash(state.(string)) }
	} else {
		model.Equal = func(first, second interface{}) bool { return first.(int) == second.(int) }
		model.Hash = func(state interface{}) uint64 { return mix(uint64(state.(int)) + 1) }
	}
	return model
}

func step(state, request, response interface{}) (bool, interface{}) {
	in, out := request.(*input), response.(*output)
	switch in.op {
	case 'g':
		return out.kind == 'u' || out.value.stored == state, state
	case 'p':
		return true, in.first.stored
	case 'd':
		return true, in.second.stored
	case 'a':
		stored := state.(string)
		if stored == "" {
			stored = presentPrefix
		}
		return true, stored + in.first.text
	}
	// Compare-and-set; see output for the result kinds.
	same := in.first.stored == state
	if same {
		return out.kind == 'd' || out.kind == 'u', in.second.stored
	}
	return out.kind == 'n' || out.kind == 'u' || out.kind == 'f' && out.value.stored == state, state
}

// Hashes only the length and the last eight bytes, which distinguishes most values in constant time.
func hash(text string) uint64 {
	bits := uint64(len(text))
	for i := len(text) - 8; i < len(text); i++ {
		if i >= 0 {
			bits = bits<<8 ^ bits>>56 ^ uint64(text[i])
		}
	}
	return mix(bits)
}

// The finalizer of SplitMix64.
func mix(bits uint64) uint64 {
	bits = (bits ^ bits>>30) * 0xbf58476d1ce4e5b9
	bits = (bits ^ bits>>27) * 0x94d049bb133111eb
	return bits ^ bits>>31
}

// Partitions a history by key, in order of first appearance.
func byKey(history []porcupine.Event) [][]porcupine.Event {
	var parts [][]porcupine.Event
	partitionByKey, partitionByCall := make(map[int]int), make(map[int]int)
	for _, event := range history {
		if event.Kind == porcupine.CallEvent {
			key := event.Value.(*input).key
			i, known := partitionByKey[key]
			if !known {
				i = len(parts)
				partitionByKey[key] = i
				parts = append(parts, nil)
			}
			partitionByCall[event.Id] = i
		}
		i := partitionByCall[event.Id]
		parts[i] = append(parts[i], event)
	}
	return parts
}
