import { defineConfig } from 'vite'

// Names are fixed and nothing is inlined: the built files are in the repository, and the server's security policy allows no data: addresses.
export default defineConfig({
  base: './',
  build: {
    outDir: 'built',
    assetsDir: 'page',
    assetsInlineLimit: 0,
    modulePreload: false,
    chunkSizeWarningLimit: 600, // page_test.go limits the size of all files.
    rolldownOptions: {
      output: { entryFileNames: 'page/[name].js', chunkFileNames: 'page/[name].js', assetFileNames: 'page/[name][extname]' },
    },
  },
  server: {
    // npm run dev shows the page of a node that runs on this machine.
    proxy: { '/api': 'http://127.0.0.1:11013', '/-/': 'http://127.0.0.1:11013', '/metrics': 'http://127.0.0.1:11013' },
  },
})
