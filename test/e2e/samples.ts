// Invented people for long lists, the same in every run.

export interface Sample {
  id: string;
  name: string;
  title: string;
}

const given = 'Ada Bruno Chloé Diego Erin Farah Grace Hugo Ines José Kai Lena Mateo Nora Omar Priya Quinn Rosa Sam Tomás Uma Victor Wen'.split(' ');
const family = 'Fisher Gardner Hunter Joiner Keeler Mason Miller Naylor Porter Potter Reeve Sawyer Shepherd Smith Tanner Taylor Turner Weaver Wright'.split(' ');
const teams = ['Engineering', 'Sales', 'Support', 'Finance', 'Design', 'Operations', 'Legal'];

/** The name lists have prime lengths, so each pair of names occurs once per round. */
export function samples(count: number): Sample[] {
  return Array.from({ length: count }, (_, i) => {
    const round = Math.floor(i / (given.length * family.length));
    const middle = round ? ` ${String.fromCharCode(64 + round)}.` : '';
    return {
      id: `5a3b1e00-6c1f-4f0e-a9be-${String(i + 1).padStart(12, '0')}`,
      name: `${given[i % given.length]}${middle} ${family[i % family.length]}`,
      title: teams[i % teams.length],
    };
  });
}
