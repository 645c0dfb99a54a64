// A terminal as far as a program needs one that draws a table again and again: what it has written becomes a screen of text.

/** The lines that stand on a terminal after a program has written the text. */
export function screen(written: string, columns: number, rows: number): string[] {
  const lines: string[][] = [[]];
  let row = 0;
  let column = 0;
  const to = (r: number) => {
    row = Math.max(0, r);
    while (lines.length <= row) lines.push([]);
  };
  const erase = (from: number) => lines[row].splice(from);
  const control = (letter: string, n: number) => {
    switch (letter) {
      case 'A': return to(row - (n || 1));
      case 'B': return to(row + (n || 1));
      case 'C': return void (column += n || 1);
      case 'D': return void (column = Math.max(0, column - (n || 1)));
      case 'G': return void (column = (n || 1) - 1);
      case 'H': return void ((column = 0), to(Math.max(0, lines.length - rows)));
      case 'K': return void (n === 2 ? erase(0) : erase(column));
      case 'J': return void (erase(column), lines.splice(row + 1));
    }
  };
  for (const [text, csi, letter] of written.matchAll(/\x1b\[([?0-9;]*)([A-Za-z])|\x1b[^[]|[^]/gu)) {
    if (letter) control(letter, csi.startsWith('?') ? 0 : Number.parseInt(csi || '0', 10));
    else if (text === '\r') column = 0;
    else if (text === '\n') to(row + 1);
    else if (text >= ' ' && !text.startsWith('\x1b') && column < columns) {
      while (lines[row].length < column) lines[row].push(' ');
      lines[row][column++] = text;
    }
  }
  return lines.map((l) => l.join('').trimEnd());
}
