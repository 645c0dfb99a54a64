// Debian's headless Chromium; five of the flags keep it from calling home at every start.
export const chromium = {
  executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium-headless-shell',
  args: [
    '--no-sandbox',
    '--disable-gpu',
    '--disable-software-rasterizer', // no page here needs WebGL, whose stand-in is slow to start
    '--disable-quic',
    '--no-first-run',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
    '--disable-lcd-text', // screenshots without coloured edges
  ],
};
