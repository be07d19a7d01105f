/** The page as the browser gets it: its script and its style. The build inserts them here, from the folder `page`. */
const page: { readonly script: string; readonly style: string } = { script: '', style: '' };
export default page;
